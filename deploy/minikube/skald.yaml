# Values for Skald's chart, on top of its values-minikube.yaml. They need the images that docs/minikube.md builds.
image: {rolePrograms: true}
minio: {image: "skald-minio:2025.01.20"}
config:
  # Lines reach the bucket sooner than by default.
  ingester: {memtable_age: 1m}
