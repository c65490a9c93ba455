# SeaweedFS as the in-cluster object store of a new installation, on top of values-trial.yaml or values-minikube.yaml.
# For another S3 server, copy this file and change the image and the command. See docs/minikube.md.
minio:
  enabled: true
  image: docker.io/chrislusf/seaweedfs:4.18
  # Only the S3 port is reachable from outside the pod. The bucket can be created once the server runs.
  command: >-
    (until echo "s3.bucket.list" | weed shell | grep -qw "$BUCKET"; do
    echo "s3.bucket.create -name $BUCKET" | weed shell; sleep 1; done) &
    exec weed server -dir=/data -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.volumeSizeLimitMB=128 -volume.max=0
    -s3 -s3.ip.bind=0.0.0.0 -s3.port=9000
