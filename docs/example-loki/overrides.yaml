overrides:
  shop:
    ingestion_rate_mb: 20
    max_query_series: 2000
    ingestion_burst_size_mb: 30
