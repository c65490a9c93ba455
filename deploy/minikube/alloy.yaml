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
          source_labels = ["__meta_kubernetes_namespace"]
          target_label  = "namespace"
        }
        rule {
          source_labels = ["__meta_kubernetes_pod_name"]
          target_label  = "pod"
        }
        // Skald takes `service_name` from this label. Without it, all pods would share Alloy's own `job`.
        rule {
          source_labels = ["__meta_kubernetes_pod_container_name"]
          target_label  = "container"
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
