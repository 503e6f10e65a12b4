# The service "resolver" of compose.yaml.
dns {
  nameserver = ["172.16.53.4"];
}
