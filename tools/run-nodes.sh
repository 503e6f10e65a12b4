# The two nodes of `./run --cluster` and `./run --postgres`. Sourced by ./run, which sets $cluster, $data and $base.
# shellcheck shell=bash disable=SC2154

# It defines store_settings, start_stores and stop_stores.
# shellcheck source=/dev/null
. "tools/run-$cluster.sh"
second_base=$((base + 1000))
nodes=()

# The nodes stop first, because they still write to the stores.
stop_cluster() {
	local pid
	trap '' INT TERM
	for pid in $(jobs -pr); do kill -TERM "$pid" || true; done
	wait
	stop_stores
}

# start_node NUMBER
start_node() {
	node=$data/node$1
	build/src/holdfastd --config "$node.conf" --data "$node" 8>&- &
	nodes[$1]=$!
	wait_until_ready $!
}

start_cluster() {
	{ configuration "$base" && store_settings; } >"$data/node1.conf"
	{ configuration "$second_base" && store_settings; } >"$data/node2.conf"
	trap stop_cluster EXIT
	trap 'exit 0' INT TERM
	start_stores
	build/src/holdfastctl schema create --config "$data/node1.conf" >/dev/null
	start_node 2
	start_node 1
}

describe_cluster() {
	cat <<END

Those ports belong to node 1. Node 2 has the same ones plus 1000. Kill node 1, then send and read through node 2:

  kill -9 ${nodes[1]}
  printf 'From: bob@example.org\nTo: alice@example.org\nSubject: Still here\n\nNode 1 is down.\n' |
    curl --crlf --url smtp://127.0.0.1:$((second_base + 525)) --mail-from bob@example.org --mail-rcpt alice@example.org --upload-file -
  curl --user alice@example.org:holdfast 'imap://127.0.0.1:$((second_base + 143))/INBOX;MAILINDEX=1'
  curl --user bob@example.org:holdfast 'imap://127.0.0.1:$((second_base + 143))/INBOX;MAILINDEX=1'

List the nodes:  build/src/holdfastctl --data $data/node2 nodes
Start node 1 again, in another terminal:  build/src/holdfastd --config $data/node1.conf --data $data/node1
Ctrl-C stops the nodes and the stores.
END
}
