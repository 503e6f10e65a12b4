# As /etc/profile.d/holdfast-cluster.sh, it lets root run etcdctl and patronictl without options.
# shellcheck shell=sh
export ETCDCTL_ENDPOINTS=https://@MAIL1@:2379,https://@MAIL2@:2379,https://@VOTER@:2379
export ETCDCTL_CACERT=/etc/etcd/ca.pem ETCDCTL_CERT=/etc/etcd/host.pem ETCDCTL_KEY=/etc/etcd/host.key
export PATRONICTL_CONFIG_FILE=/etc/patroni/config.yml
