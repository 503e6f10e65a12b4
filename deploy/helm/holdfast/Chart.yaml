apiVersion: v2
name: holdfast
description: Holdfast mail server nodes over existing Cassandra, S3, OpenSearch and RabbitMQ services
type: application
version: 0.10.0
appVersion: 0.10.0
