# SeaweedFS as the in-cluster object store of a new installation, on top of values-trial.yaml or the minikube guide's values.
# For another S3 server, set `minio.image` and `minio.command`. See docs/minikube.md.
minio:
  enabled: true
  image: docker.io/chrislusf/seaweedfs:4.18
