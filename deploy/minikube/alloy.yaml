# Values for Alloy, to send the logs of all pods in place of the Fluent Bit of docs/minikube.md.
#
#   helm repo add grafana https://grafana.github.io/helm-charts
#   helm install alloy grafana/alloy --version 1.17.0 -f deploy/minikube/alloy.yaml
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
        forward_to = [loki.process.traces.receiver]
      }
      // Joins the stack traces of Java, Python and Go. The Kubernetes API does not tell stdout from stderr.
      loki.process "traces" {
        stage.replace {
          expression = `(\r?\n)\z`
        }
        // `firstline` cannot negate a pattern, so the lines that continue a trace get a mark.
        stage.replace {
          expression = `^()(?:$|\t| {4}| +(?:at |[A-Z][a-z]+: )|  (?:File "|\[Previous line|[|+])|Caused by: |During handling of the above|The above exception was|\[signal |goroutine \d+ .*\]:$|runtime stack:$|created by \S+\.|\.\.\..* frames elided|[\w./-]+\S*\((?:(?:0x|\{|\.\.\.|_).*)?\)$|[A-Z]\w*(?:Error|Exception)(?:: |$))`
          replace    = "\u001f"
        }
        stage.multiline {
          firstline     = `^[^\x1f]`
          max_wait_time = "1s"
          max_lines     = 1100
        }
        stage.replace {
          expression = `(?m)^(\x1f)`
        }
        // Skald refuses lines above 1 MB.
        stage.truncate {
          rule {
            limit = "900KiB"
          }
        }
        forward_to = [loki.write.skald.receiver]
      }
      loki.write "skald" {
        endpoint {
          url                 = "http://skald-gateway.default.svc/loki/api/v1/push"
          max_backoff_retries = 0 // no limit; otherwise lines are dropped after nine minutes
        }
      }
