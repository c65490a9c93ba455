# shellcheck shell=bash
# Separates a run from the machine. It gets its own network without a route out, and its own processes, mounts, host
# name and cgroups. The kernel removes most of that when the first process ends.

# Prints the type, mount point and options of each cgroup hierarchy.
hierarchies() {
  findmnt --raw --noheadings --types cgroup,cgroup2 --output FSTYPE,TARGET,FS-OPTIONS
}

# Creates a folder, and a cgroup below ours in each hierarchy, so that the caller's limits also hold for the containers.
create_sandbox() {
  SCRATCH=$(mktemp -d -p /var/tmp skald-guides.XXXXXX)
  CGROUPS=()
  trap remove_sandbox EXIT
  local mount_point own cgroup file
  hierarchies > "$SCRATCH/hierarchies"
  while read -r _ mount_point _; do
    own=$(grep -rlx --include=cgroup.procs $$ "$mount_point" || true)
    own=$(dirname "${own:?no cgroup in $mount_point has this process}")
    # In version 2, a cgroup with processes cannot pass controllers on to children.
    if [ "$mount_point" = /sys/fs/cgroup ] && [ "$own" != /sys/fs/cgroup ]; then own=$(dirname "$own"); fi
    cgroup=$own/$(basename "$SCRATCH")
    mkdir "$cgroup"
    CGROUPS+=("$cgroup")
    for file in cpuset.cpus cpuset.mems; do
      if [ -e "$own/$file" ] && [ -e "$cgroup/$file" ]; then cat "$own/$file" > "$cgroup/$file"; fi
    done
  done < "$SCRATCH/hierarchies"
}

remove_sandbox() {
  local cgroup
  if [ -n "${SANDBOX:-}" ]; then
    kill -KILL "$SANDBOX" 2> /dev/null || true
    wait 2> /dev/null
  fi
  for cgroup in "${CGROUPS[@]}"; do
    # A cgroup is busy until its last process is gone.
    within 120 find "$cgroup" -depth -type d -delete 2> /dev/null
  done
  rm -rf --one-file-system "$SCRATCH"
}

# Runs a command as the first process of the sandbox, without the caller's variables, such as proxies and KUBECONFIG.
run_in_sandbox() {
  (
    for cgroup in "${CGROUPS[@]}"; do echo "$BASHPID" > "$cgroup/cgroup.procs"; done
    exec unshare --net --mount --uts --ipc --cgroup --pid --mount-proc --kill-child \
      env -i SANDBOXED=1 SCRATCH="$SCRATCH" TOOLS="$TOOLS" PROGRAMS="$PROGRAMS" PREVIOUS="$PREVIOUS" LOGS="$LOGS" \
      THIRD_PARTY="${THIRD_PARTY:-}" "$@"
  ) &
  SANDBOX=$!
  local status=0
  wait "$SANDBOX" || status=$?
  SANDBOX=
  return "$status"
}

# Runs inside the sandbox, before anything else.
furnish_sandbox() {
  mount_inputs
  export HOME=$SCRATCH/home LC_ALL=C
  export PATH=$TOOLS/apiserver/bin:$TOOLS/kubectl/bin:$TOOLS/helm/bin:$TOOLS/coredns/bin:$PROGRAMS:/usr/sbin:/usr/bin
  mkdir "$HOME"
  hostname node
  ip link set lo up
  local folder
  for folder in /var/lib /var/log /etc/docker; do
    mkdir -p "$SCRATCH/root$folder"
    mount --bind "$SCRATCH/root$folder" "$folder"
  done
  mount -t tmpfs tmpfs /run
  # On systemd's machines this is a link into /run.
  [ -e /etc/resolv.conf ] || install -D /dev/null "$(realpath -m /etc/resolv.conf)"
  cover /etc/resolv.conf 'nameserver 127.0.0.1'
  cover /etc/hosts '127.0.0.1 localhost node'
  mount_own_cgroups
  protect_kernel_settings
  # The kubelet passes mounts on to containers.
  mount --make-rshared /
}

# Gives the caller's folders new paths below $SCRATCH, because they may be in a folder that the sandbox covers, such as /var/lib.
mount_inputs() {
  local name
  for name in TOOLS PROGRAMS PREVIOUS LOGS ${THIRD_PARTY:+THIRD_PARTY}; do
    mkdir -p "$SCRATCH/inputs/${name,,}"
    mount --bind "${!name}" "$SCRATCH/inputs/${name,,}"
    export "$name=$SCRATCH/inputs/${name,,}"
  done
}

# Usage: cover FILE TEXT
cover() {
  local file
  file=$(mktemp -p "$SCRATCH")
  echo "$2" > "$file"
  mount --bind "$file" "$1"
}

# A new mount shows the sandbox's cgroup as the root.
mount_own_cgroups() {
  local type mount_point options
  while read -r type mount_point options; do
    umount "$mount_point"
    mount -t "$type" -o "${options//release_agent=*,/}" "$type" "$mount_point"
  done < "$SCRATCH/hierarchies"
  if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
    mkdir /sys/fs/cgroup/init
    while read -r process; do echo "$process" > /sys/fs/cgroup/init/cgroup.procs; done < /sys/fs/cgroup/cgroup.procs
    sed -E 's/(^| )/\1+/g' /sys/fs/cgroup/cgroup.controllers > /sys/fs/cgroup/cgroup.subtree_control
  fi
}

# The kubelet and Docker would change these for the whole machine, unless they find the values that they want.
protect_kernel_settings() {
  cover /proc/sys/vm/overcommit_memory 1
  cover /proc/sys/vm/panic_on_oom 0
  cover /proc/sys/kernel/panic 10
  cover /proc/sys/kernel/panic_on_oops 1
  cover /proc/sys/kernel/keys/root_maxkeys 1000000
  cover /proc/sys/kernel/keys/root_maxbytes 25000000
}
