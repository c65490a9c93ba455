# Values for Alloy, to send the logs of all pods in place of the Fluent Bit of docs/minikube.md.
#
#   helm repo add grafana https://grafana.github.io/helm-charts
#   helm install alloy grafana/alloy -f deploy/minikube/alloy.yaml
controller: {type: deployment}   # one pod reads all logs through the Kubernetes API
alloy:
  configMap:
    content: |
      discovery.kubernetes "pods" {
        role = "pod"
      }
      discovery.relabel "pods" {
        targets = discovery.kubernetes.pods.targets
        rule {
          action = "labelmap"
          regex  = "__meta_kubernetes_(namespace|pod_name|pod_container_name)"
        }
      }
      loki.source.kubernetes "pods" {
        targets    = discovery.relabel.pods.output
        forward_to = [loki.write.skald.receiver]
      }
      loki.write "skald" {
        endpoint {
          url = "http://skald-gateway.default.svc/loki/api/v1/push"
        }
      }
