# A cluster with every store. The Secret holdfast-stores has the four files that these settings name.
image:
  repository: registry.example.org/holdfast
tlsSecret: holdfast-tls
existingSecret: holdfast-stores
config:
  domains: [example.org]
  server:
    name: mail.example.org
  cassandra:
    contact_points: cassandra.stores.svc
    user: holdfast
    password_file: /etc/holdfast/cassandra.password
  s3:
    endpoint: https://s3.example.org
    bucket: example-mail
    access_key: holdfast
    secret_file: /etc/holdfast/s3.secret
  backup:
    s3_endpoint: https://s3.example.net
    s3_bucket: example-backup
    s3_access_key: backup
    s3_secret_file: /etc/holdfast/backup.secret
  bus:
    hosts: rabbitmq.stores.svc
    user: holdfast
    password_file: /etc/holdfast/rabbitmq.password
  search:
    index: opensearch
  opensearch:
    hosts: http://opensearch.stores.svc:9200
