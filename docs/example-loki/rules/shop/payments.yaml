groups:
  - name: payments
    interval: 1s
    rules:
      - alert: PaymentsFail
        expr: sum(count_over_time({service_name="checkout"} |= "payment failed" [5m])) > 0
