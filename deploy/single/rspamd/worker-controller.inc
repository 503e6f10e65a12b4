# The port is not published, so only the other containers can reach it.
bind_socket = "*:11334";
secure_ip = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7"];
