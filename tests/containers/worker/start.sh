# Turns a guest into a Kubernetes node. It runs only there, where this folder and the programs are in /packages.
set -eu
cd /packages
mount -t overlay -o lowerdir=/packages/usr:/usr overlay /usr
modprobe --all br_netfilter nf_conntrack
sysctl --quiet net.ipv4.ip_forward=1
ip route add default via 203.0.113.254

# An emulator translates a program again for each new address, and switches between processes very slowly. These settings and
# the timer slack avoid most of that work.
sysctl --quiet kernel.randomize_va_space=0
echo NO_WAKEUP_PREEMPTION >/sys/kernel/debug/sched/features
echo 1 >/sys/kernel/rcu_normal

# The pods must not wait for the processor or the disk while the kubelet starts another pod.
systemctl set-property --runtime system.slice CPUWeight=20
mount --mkdir -t tmpfs volumes /volumes

start() {
  systemd-run --quiet --property=Delegate=yes --property=TimerSlackNSec=20ms --setenv=GOGC=200 "$@"
}
start --unit=containerd --service-type=notify containerd --config /packages/containerd.toml
ctr --namespace k8s.io images import images.tar
start --unit=kubelet kubelet --kubeconfig /packages/default.kubeconfig --config /packages/kubelet.yaml --node-ip 203.0.113.1 \
  --housekeeping-interval 1m
start --unit=kube-proxy kube-proxy --kubeconfig /packages/default.kubeconfig --proxy-mode nftables --conntrack-max-per-core 0
