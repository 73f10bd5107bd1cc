# Three nodes on one machine. Clients use localhost:19092 from the host and sekali1:9092 from this network.
#   echo "SEKALI_CLUSTER_SECRET=$(sekali cluster secret)" > deploy/.env
#   docker compose -f deploy/compose.yaml up --build --wait
name: sekali

x-node: &node
  build:
    context: ..
    dockerfile: Containerfile
    # The image with Go, if the environment names one.
    args: [BUILDER]
  restart: unless-stopped
  # A stop hands over the node's leaderships first, for 30 s at most.
  stop_grace_period: 60s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # This judges the cluster: while one node is down, all three show as unhealthy. Nothing restarts because of it.
  healthcheck:
    test: [CMD, /usr/bin/sekali, cluster, status, --wait, 5s, -b, "localhost:9092"]
    interval: 10s
    timeout: 10s
    start_period: 60s

x-settings: &settings
  SEKALI_CLUSTER_SECRET: ${SEKALI_CLUSTER_SECRET:?set it to the output of sekali cluster secret}
  SEKALI_CLUSTER_NODES: sekali1,sekali2,sekali3
  SEKALI_LISTENERS: NETWORK://0.0.0.0:9092,HOST://0.0.0.0:19092
  SEKALI_LISTENER_SECURITY_PROTOCOL_MAP: NETWORK:PLAINTEXT,HOST:PLAINTEXT

services:
  sekali1:
    <<: *node
    environment:
      <<: *settings
      SEKALI_NODE_ID: "1"
      SEKALI_ADVERTISED_LISTENERS: NETWORK://sekali1:9092,HOST://localhost:19092
    ports: ["127.0.0.1:19092:19092", "127.0.0.1:19644:9644"]
    volumes: ["data1:/var/lib/sekali"]

  sekali2:
    <<: *node
    environment:
      <<: *settings
      SEKALI_NODE_ID: "2"
      SEKALI_ADVERTISED_LISTENERS: NETWORK://sekali2:9092,HOST://localhost:29092
    ports: ["127.0.0.1:29092:19092", "127.0.0.1:29644:9644"]
    volumes: ["data2:/var/lib/sekali"]

  sekali3:
    <<: *node
    environment:
      <<: *settings
      SEKALI_NODE_ID: "3"
      SEKALI_ADVERTISED_LISTENERS: NETWORK://sekali3:9092,HOST://localhost:39092
    ports: ["127.0.0.1:39092:19092", "127.0.0.1:39644:9644"]
    volumes: ["data3:/var/lib/sekali"]

volumes:
  data1:
  data2:
  data3:
