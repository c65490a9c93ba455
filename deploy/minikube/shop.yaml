# A log generator: one line each second, with a trace ID.
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: checkout, namespace: shop}
spec:
  selector:
    matchLabels: {app: checkout}
  template:
    metadata:
      labels: {app: checkout}
    spec:
      containers:
        - name: checkout
          image: docker.io/library/busybox:1.38.0
          command:
            - sh
            - -c
            - |
              trap exit TERM
              order=0
              while sleep 1; do
                order=$((order + 1)) level=info status=200
                if [ $((order % 10)) = 0 ]; then level=error status=502; fi
                echo "level=$level order=$order status=$status trace_id=$(tr -d - < /proc/sys/kernel/random/uuid)"
              done
