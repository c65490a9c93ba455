#!/bin/sh
# Adds the programs of single roles to a directory with `skald`, which chooses its role by its name. They are links,
# because the separately linked programs would more than double the size of the image and the packages.
set -eu
for role in compactor distributor index-gateway ingester kafka querier query-frontend query-scheduler ruler; do
  ln -s skald "${1:?usage: link-roles.sh DIRECTORY}/skald-$role"
done
