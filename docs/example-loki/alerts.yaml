groups:
  - name: errors
    rules:
      - alert: CheckoutErrors
        expr: sum(count_over_time({service_name="checkout"} |= "error" [5m])) > 10
