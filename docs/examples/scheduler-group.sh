#!/bin/sh
# Starts one of three or five schedulers. Change the next four lines; only ADDRESS differs between the machines.
ADDRESS=10.0.0.1
ZOOKEEPER=zk1:2181,zk2:2181,zk3:2181
MESOS_MASTER=zk://$ZOOKEEPER/mesos
QUORUM=2

# Where aurora-scheduler.zip was unpacked
AURORA_SCHEDULER_HOME=${AURORA_SCHEDULER_HOME:-/usr/local/aurora-scheduler}

# Where the Mesos masters and the other schedulers reach this one.
export LIBPROCESS_IP="$ADDRESS" LIBPROCESS_PORT=8083

# All flags: bin/aurora-scheduler -help
exec "$AURORA_SCHEDULER_HOME/bin/aurora-scheduler" \
  -cluster_name=example \
  -hostname="$ADDRESS" \
  -http_port=8081 \
  -thrift_port=8082 \
  -mesos_master_address="$MESOS_MASTER" \
  -zk_endpoints="$ZOOKEEPER" \
  -serverset_path=/aurora/scheduler \
  -native_log_zk_group_path=/aurora/replicated-log \
  -native_log_quorum_size="$QUORUM" \
  -native_log_file_path=/var/lib/aurora/scheduler/db \
  -backup_dir=/var/lib/aurora/scheduler/backups \
  -allowed_container_types=MESOS,DOCKER
