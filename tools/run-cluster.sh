# The stores of `./run --cluster`, one instance of each. Sourced by run-nodes.sh.
# shellcheck shell=bash disable=SC2154

# The stores' data is kept apart from that of the tests, which wipe theirs.
export HOLDFAST_ENGINES=$data/engines
engines=(cassandra/cluster {s3,opensearch,rabbitmq}/server)

store_settings() {
	cat <<END
backup:
  required: no
engine:
  kind: cassandra
consistency:
  data_centre: dc1
cassandra:
  contact_points: 127.0.0.1
  replication: dc1=1
content:
  store: s3
s3:
  endpoint: http://127.0.0.1:9000
  bucket: holdfast
  access_key: holdfast
  secret_file: "$data/s3.secret"
bus:
  hosts: 127.0.0.1:5781
  password_file: "$data/rabbitmq.password"
search:
  index: opensearch
opensearch:
  hosts: http://127.0.0.1:9200
  replicas: 0
END
}

# The stores' programs are shared with the tests, so that they are downloaded once.
install_stores() {
	local engine programs
	for engine in "${engines[@]}"; do HOLDFAST_ENGINES=build-engines "tests/engines/$engine" install; done
	for programs in build-engines/{cassandra/lib-*,opensearch/lib-*,s3-*/bin}; do
		mkdir -p "$HOLDFAST_ENGINES/$(dirname "${programs#*/}")"
		ln -sfn "$PWD/$programs" "$HOLDFAST_ENGINES/${programs#*/}"
	done
}

start_stores() {
	local engine
	(umask 022 && install_stores)
	echo holdfast-secret >"$data/s3.secret"
	echo guest >"$data/rabbitmq.password"
	for engine in "${engines[@]}"; do (umask 022 && "tests/engines/$engine" up 8>&-); done
}

stop_stores() {
	local engine
	for engine in "${engines[@]}"; do "tests/engines/$engine" down; done
}
