# shellcheck shell=bash
# Kubernetes on one node, in place of minikube: the control plane, CoreDNS, kube-proxy, and a kubelet with containerd.

NODE_ADDRESS=10.200.0.1
PODS=10.244.0.0/24
SERVICES=10.96.0.0/16

# The guide's two commands of minikube.
minikube() {
  case $1 in
    start) [ -n "${NODE:-}" ] || start_node ;;
    image) load_images "$3" ;;
    *) fail "minikube $1 has no stand-in" ;;
  esac
}

# The guide's repositories cannot be reached.
helm() {
  [ "$1" = repo ] || command helm "$@"
}

load_images() {
  docker save "$@" | ctr --namespace k8s.io images import -
}

start_node() {
  NODE=$SCRATCH/node
  mkdir "$NODE"
  ip link add node0 up type bridge
  ip address add "$NODE_ADDRESS/32" dev node0
  ip route add "$SERVICES" dev node0
  # Docker forbids forwarding outside its own networks.
  iptables -P FORWARD ACCEPT
  start_control_plane
  add_pod_network
  load_images "$PAUSE" "$(named nginx)" "$(named curl)" "$(named seaweedfs)"
  start_kubelet
  start_services
  within 300 kubectl wait --for=condition=Ready node/node
  within 300 kubectl get serviceaccount default
  kubectl label namespace default pod-security.kubernetes.io/enforce=restricted
}

start_control_plane() {
  local token
  token=$(openssl rand -hex 16)
  echo "$token,admin,1,system:masters" > "$NODE/tokens"
  openssl genrsa -out "$NODE/key" 2048
  export KUBECONFIG=$NODE/kubeconfig
  kubectl config set-cluster node --server "https://$NODE_ADDRESS:6443" --insecure-skip-tls-verify
  kubectl config set-credentials node --token "$token"
  kubectl config set-context node --cluster node --user node
  kubectl config use-context node
  serve etcd --data-dir /run/etcd
  serve kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$NODE_ADDRESS" --cert-dir "$NODE" \
    --service-cluster-ip-range "$SERVICES" --token-auth-file "$NODE/tokens" --kubelet-preferred-address-types InternalIP \
    --service-account-key-file "$NODE/key" --service-account-signing-key-file "$NODE/key" \
    --service-account-issuer https://skald.invalid --authorization-mode RBAC
  within 300 kubectl get --raw /readyz
  serve kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 \
    --service-account-private-key-file "$NODE/key" --root-ca-file "$NODE/apiserver.crt" \
    --flex-volume-plugin-dir "$NODE/plugins"
  serve kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0
}

add_pod_network() {
  cat > "$SCRATCH/cni/pods.conflist" << END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods0", "isDefaultGateway": true,
  "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "$PODS"}}]}
END
}

start_kubelet() {
  cat > "$NODE/kubelet.yaml" << END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [$NODE_ADDRESS]
clusterDomain: cluster.local
resolvConf: ""
volumePluginDir: $NODE/plugins
failSwapOn: false
oomScoreAdj: 0
# The machine's disk may be nearly full, and a removed image cannot be pulled again.
evictionHard: {nodefs.available: 100Mi}
imageGCHighThresholdPercent: 100
END
  serve kubelet --config "$NODE/kubelet.yaml" --kubeconfig "$KUBECONFIG" --node-ip "$NODE_ADDRESS"
}

start_services() {
  # The size of the connection table is a setting of the whole machine.
  serve kube-proxy --kubeconfig "$KUBECONFIG" --cluster-cidr "$PODS" --conntrack-max-per-core 0 --oom-score-adj 0
  # The times are those of kubeadm, which minikube uses.
  cat > "$NODE/Corefile" << END
. {
  bind $NODE_ADDRESS
  errors
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG node
    ttl 30
  }
  cache 30
}
END
  serve coredns -conf "$NODE/Corefile"
}

# Like minikube's provisioner, offers empty directories that anyone may write to. Usage: offer_volumes COUNT
offer_volumes() {
  local folder
  for _ in $(seq "$1"); do
    folder=$(mktemp -d -p "$NODE")
    chmod 777 "$folder"
    kubectl create -f - << END
apiVersion: v1
kind: PersistentVolume
metadata: {generateName: volume-}
spec: {capacity: {storage: 10Gi}, accessModes: [ReadWriteOnce], hostPath: {path: $folder}}
END
  done
}

describe_pods() {
  [ -n "${NODE:-}" ] || return 0
  kubectl get pods,persistentvolumeclaims,poddisruptionbudgets -o wide
  kubectl get events --sort-by .lastTimestamp
  tail -n 200 /var/log/pods/*/*/*.log
}
