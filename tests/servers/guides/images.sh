# shellcheck shell=bash
# The container runtime, and stand-ins for the images that the guides would pull. A stand-in has the original's name and user, and holds
# programs from Debian and conda-forge. docs/compatibility-tests.md lists the differences.

PAUSE=localhost/pause:1

# Runs the containers of both Docker and Kubernetes.
start_containerd() {
  mkdir "$SCRATCH/cni"
  cat > "$SCRATCH/containerd.toml" << END
version = 2
# It would create a folder in the machine's /opt.
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$PAUSE"
# Lowering a score needs a capability that root may lack in a virtual machine or container.
restrict_oom_score_adj = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$SCRATCH/cni" }
END
  serve containerd --config "$SCRATCH/containerd.toml"
  within 120 ctr version
}

start_docker() {
  mkdir -p "$HOME/.docker/cli-plugins"
  ln -s "$TOOLS/compose/bin/docker-compose" "$HOME/.docker/cli-plugins"
  # The default from Docker 23 on.
  export DOCKER_BUILDKIT=1
  # Without --dns, Docker would forward unknown names to public servers.
  serve dockerd --containerd /run/containerd/containerd.sock --dns 127.0.0.1 --exec-opt native.cgroupdriver=cgroupfs
  within 120 docker info > /dev/null 2>&1
}

describe_containers() {
  local container
  docker ps --all
  for container in $(docker ps --all --format '{{.Names}}'); do
    echo "== $container"
    docker logs --tail 200 "$container"
  done
}

# Prints the full name of the image that the deployment files use. Usage: named PART_OF_NAME
named() {
  grep -rhoE "[a-z.]+\.io/[a-z/]*$1[a-z0-9-]*:[A-Za-z0-9.-]+" deploy/docker deploy/minikube deploy/helm/skald/values*.yaml | sort -u
}

# Starts the files of an image in $ROOT.
new_root() {
  ROOT=$SCRATCH/image
  rm -rf "$ROOT"
  mkdir -p "$ROOT"/{etc,usr/{bin,lib,lib64}}
  mkdir -m 1777 "$ROOT/tmp"
  ln -s usr/{bin,lib,lib64} "$ROOT"
  printf '%s\n' root:x:0:0::/:/bin/sh nobody:x:65534:65534::/:/bin/false > "$ROOT/etc/passwd"
  printf '%s\n' root:x:0: nobody:x:65534: nogroup:x:65534: > "$ROOT/etc/group"
}

add_libraries_of() {
  local library
  for library in $(ldd "$@" 2> /dev/null | grep -oE '/\S+ \(' | tr -d ' (' | sort -u); do
    case $library in
      /lib* | /usr/lib*) cp --parents --dereference "$(realpath -s "$library")" "$ROOT" ;;
      # An image has no ld.so.cache to find other folders, and a program from conda-forge looks in ../lib. An image must not repeat
      # the path of $TOOLS either: a container's volume could hide it, or its user could lack access to it.
      *) cp --dereference "$library" "$ROOT/usr/lib" ;;
    esac
  done
}

# Adds programs, by name or path, to /usr/bin.
add_programs() {
  local program path
  for program in "$@"; do
    path=$(command -v "$program")
    cp --remove-destination "$path" "$ROOT/usr/bin"
    add_libraries_of "$path"
  done
}

add_shell() {
  local applet
  add_programs busybox
  for applet in $(busybox --list); do
    [ -e "$ROOT/usr/bin/$applet" ] || ln -s busybox "$ROOT/usr/bin/$applet"
  done
}

# Makes an image of $ROOT. Usage: import NAME [INSTRUCTION...]
import() {
  local instructions=("${@:2}" 'ENV PATH=/usr/bin')
  tar -C "$ROOT" -c . | docker import "${instructions[@]/#/--change=}" - "$1"
}

# Runs outside the sandbox. The builder has no network, so it gets cargo's list of crates and their licences.
record_crates() {
  cargo tree --quiet --locked --features kafka --edges normal,no-proc-macro --prefix none --format '{p} {l}' > "$SCRATCH/crates"
  local patterns
  mapfile -t patterns < <(sed -nE '/ \(\//d; s|^(\S+) v(\S+).*|registry/src/*/\1-\2|p' "$SCRATCH/crates" | sort -u)
  (
    cd "${CARGO_HOME:-$HOME/.cargo}" || exit
    # shellcheck disable=SC2068 # The patterns are meant to expand.
    find ${patterns[@]} -type f -iregex '.*/\(licen[cs]e\|copying\|copyright\|notice\|Cargo.toml\)[^/]*' |
      tar -cf "$SCRATCH/licences.tar" -T -
  )
}

# The Dockerfile's two bases. Its `cargo build` takes the programs in FOLDER. Usage: build_bases RELEASE FOLDER
build_bases() {
  new_root
  add_programs bash cat chown cp dash dirname find ln mkdir sed sha256sum sort strip touch env
  ln -s dash "$ROOT/usr/bin/sh"
  cp --parents /usr/share/common-licenses/{Apache-2.0,MPL-2.0} /usr/share/doc/libssl-dev/copyright "$ROOT"
  tar -xf "$SCRATCH/licences.tar" --one-top-level="$ROOT/cargo"
  cp "$SCRATCH/crates" "$2"/{skald,skaldctl} "$ROOT/cargo"
  printf '#!/bin/sh\necho %s\n' "$(cc -print-multiarch)" > "$ROOT/usr/bin/cc"
  cat > "$ROOT/usr/bin/cargo" << 'END'
#!/bin/sh -e
case $1 in
  build) mkdir -p target/release && cp /cargo/skald /cargo/skaldctl target/release ;;
  tree) cat /cargo/crates ;;
esac
END
  chmod +x "$ROOT"/usr/bin/{cc,cargo}
  import "builder:$1" 'ENV CARGO_HOME=/cargo'

  new_root
  add_libraries_of "$2"/{skald,skaldctl}
  cp --parents /etc/ssl/certs/ca-certificates.crt "$ROOT"
  # The images of the two releases differ even if their programs do not.
  echo "$1" > "$ROOT/etc/release"
  import "runtime:$1" 'USER 65532'
}

# Chooses the programs of the next `docker build`: previous or next.
select_release() {
  docker tag "builder:$1" "$(named rust)"
  docker tag "runtime:$1" "$(named distroless/cc)"
}

build_stand_ins() {
  build_bases previous "$PREVIOUS"
  build_bases next "$PROGRAMS"

  new_root
  add_shell
  local idle='ENTRYPOINT ["sh", "-c", "trap exit TERM; sleep 2147483647 & wait"]' name
  import "$PAUSE" "$idle"
  # Neither Debian nor conda-forge has these. Their containers get their mounts, and do nothing.
  for name in flog alloy fluent-bit promtail grafana/grafana; do
    docker tag "$PAUSE" "$(named "$name")"
  done
  import "$(named busybox)"

  new_root
  add_shell
  add_programs "$TOOLS/nginx/sbin/nginx" getent
  import "$(named nginx)" 'USER 101'

  new_root
  add_programs curl
  add_shell
  import "$(named curl)" 'USER 100'

  new_root
  add_programs redis-server redis-cli
  add_shell
  # Unlike Debian's build, the image's accepts clients from other addresses without a password.
  mv "$ROOT/usr/bin/redis-server" "$ROOT/usr/lib"
  printf '#!/bin/sh\nexec /usr/lib/redis-server "$@" --protected-mode no\n' > "$ROOT/usr/bin/redis-server"
  chmod +x "$ROOT/usr/bin/redis-server"
  import "$(named redis)"

  new_root
  add_programs prometheus
  install -d -o 65534 "$ROOT/var/lib/prometheus"
  import "$(named prometheus)" 'USER nobody' 'ENTRYPOINT ["prometheus"]'

  new_root
  add_programs "$TOOLS/seaweedfs/bin/weed"
  # It needs the dynamic loader, which ldd omits for a program without libraries.
  add_libraries_of /usr/bin/true
  add_shell
  mkdir "$ROOT/data"
  import "$(named seaweedfs)" 'WORKDIR /data'
}

# The base of MinIO's Dockerfile. Its `micromamba install` has only the packages that were installed outside.
build_micromamba() {
  local tool package
  new_root
  for tool in minio mc; do
    package=$ROOT/packages/$(cat "$TOOLS/$tool/installed")
    install -D -t "$package" "$TOOLS/$tool/bin/$tool"
  done
  add_libraries_of /usr/bin/true
  add_shell
  cat > "$ROOT/usr/bin/micromamba" << 'END'
#!/bin/sh -e
mkdir -p /opt/conda/bin
for word; do
  case $word in *=*) mv "/packages/$word"/* /opt/conda/bin ;; esac
done
END
  chmod +x "$ROOT/usr/bin/micromamba"
  import "$(named micromamba)"
}

# Usage: image_of_chart FOLDER
image_of_chart() {
  helm template "$1" --no-hooks | sed -n 's/^ *image: //p' | tr -d '"'
}

# The images of the charts in $THIRD_PARTY. Grafana's only answers the probes.
build_third_party() {
  new_root
  install -D -t "$ROOT/fluent-bit/bin" "$THIRD_PARTY/fluent-bit"
  add_libraries_of "$THIRD_PARTY/fluent-bit"
  # The chart names this file, but uses none of its parsers.
  install -D <(printf '[PARSER]\n  Name json\n  Format json\n') "$ROOT/fluent-bit/etc/parsers.conf"
  import "$(image_of_chart "$THIRD_PARTY/fluent-bit-collector")"

  new_root
  add_shell
  install -D /dev/null "$ROOT/www/api/health"
  install -D /dev/null "$ROOT/www/healthz"
  import "$(image_of_chart "$THIRD_PARTY/grafana")" 'ENTRYPOINT ["sh", "-c", "trap exit TERM; httpd -f -p 3000 -h /www & wait"]'
}

image_name() {
  sed -n 's/^ *image: \(skald:.*\)/\1/p' deploy/docker/docker-compose.cluster.yaml
}
