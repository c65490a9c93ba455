#!/bin/sh
# Starts the S3 server for development in the chart and in Compose: $S3_COMMAND, or else the image's SeaweedFS or MinIO.
# It serves $BUCKET from /data on port 9000. $IMAGE_SETTING and $COMMAND_SETTING name the user's settings in messages.
# MinIO's image has neither grep nor find.

refuse() {
  echo "The S3 server does not start: $*" >&2
  exit 1
}

# Succeeds if /data has no files. An image may bring empty folders, such as /data/filerldb2.
is_new_volume() {
  for entry in /data/*; do
    if [ -e "$entry" ] && [ "$entry" != /data/lost+found ] && [ -n "$(ls -A "$entry" 2>&1)" ]; then return 1; fi
  done
}

server=unknown
if command -v minio > /dev/null; then server=MinIO; fi
if command -v weed > /dev/null; then server=SeaweedFS; fi

# Each server creates its folder before any other file. MinIO goes first, because SeaweedFS is the default.
owner=unknown
if [ -d /data/.minio.sys ]; then
  owner=MinIO
elif [ -d /data/m9333 ]; then
  owner=SeaweedFS
fi

# On another server's volume, a server would show an empty bucket, and queries would silently lack the stored lines.
case "$server on $owner" in
  "SeaweedFS on MinIO")
    refuse "its volume has the files of MinIO, which SeaweedFS cannot read. To keep MinIO and its lines, set" \
      "$IMAGE_SETTING to the image that you used, such as quay.io/minio/minio:RELEASE.2025-04-22T22-12-26Z, and" \
      "leave $COMMAND_SETTING empty. $NEXT_STEP"
    ;;
  "MinIO on SeaweedFS")
    refuse "its volume has the files of SeaweedFS, which MinIO cannot read. To keep SeaweedFS and its lines, remove" \
      "your $IMAGE_SETTING and $COMMAND_SETTING. $NEXT_STEP"
    ;;
esac

if [ -n "$S3_COMMAND" ]; then exec sh -c "$S3_COMMAND"; fi

if [ "$server" = unknown ]; then
  refuse "the image in $IMAGE_SETTING has neither weed nor minio. Put its command in $COMMAND_SETTING. $NEXT_STEP"
fi
if [ "$owner" = unknown ] && ! is_new_volume; then
  refuse "its volume has files that $server did not write. To keep the server that wrote them, set" \
    "$IMAGE_SETTING and $COMMAND_SETTING as before. $NEXT_STEP"
fi

if [ "$server" = MinIO ]; then
  # MinIO treats each directory as a bucket.
  mkdir -p "/data/$BUCKET" || exit
  exec minio server --certs-dir /tmp/certs --console-address :9001 /data
fi

# The bucket can be created once the server runs. SeaweedFS serves gRPC on port 19000 wherever it serves S3.
(until echo s3.bucket.list | weed shell | grep -qw "$BUCKET"; do
  echo s3.bucket.create -name "$BUCKET" | weed shell; sleep 1; done) &
exec weed server -dir=/data -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.volumeSizeLimitMB=128 \
  -volume.max=0 -s3 -s3.ip.bind=0.0.0.0 -s3.port=9000 -s3.port.iceberg=0
