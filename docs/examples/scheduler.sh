#!/bin/sh
# Starts one scheduler by hand or from any supervisor. All flags: bin/aurora-scheduler -help

# Where aurora-scheduler.zip was unpacked
AURORA_SCHEDULER_HOME=${AURORA_SCHEDULER_HOME:-/usr/local/aurora-scheduler}
# Where it keeps its state. The manual's repairs name this directory.
AURORA_HOME=${AURORA_HOME:-/var/lib/aurora}

# Where Mesos reaches the scheduler. With more than one machine, also LIBPROCESS_IP: an address that the others can connect to.
export LIBPROCESS_PORT=8083
# More log lines, one per request: export GLOG_v=1

exec "$AURORA_SCHEDULER_HOME/bin/aurora-scheduler" \
  -cluster_name=example \
  -http_port=8081 \
  -mesos_master_address=localhost:5050 \
  -native_log_file_path="$AURORA_HOME/scheduler/db" \
  -backup_dir="$AURORA_HOME/scheduler/backups" \
  -allowed_container_types=MESOS,DOCKER
