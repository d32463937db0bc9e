#!/usr/bin/env bash
# What a release must pass. `make release-check` runs it as root, with MESOS_BIN, AURORA_BIN and MYSQL_BIN.
# It goes on after a failed step. Each step's output, with the time of each module, is in build/gate.
set -uo pipefail
cd "$(dirname "$0")/.." || exit
export BUILD=$PWD/build PYTHONPATH=$PWD/test/lib PYTHONDONTWRITEBYTECODE=1
logs=build/gate
python=/usr/bin/python3
walk_seed=1018 # its first five rounds have each kind of fault, and the changes of mounts, routes and tags

# step NAME COMMAND...
step() {
  local began=$SECONDS outcome=ok
  "${@:2}" >"$logs/$1.log" 2>&1 </dev/null || outcome=FAIL
  printf '%-4s %-8s %4d s\n' "$outcome" "$1" $((SECONDS - began)) | tee -a "$logs/steps"
}

# modules LIST JOBS TIERS: the modules in a list of test/lib/tiers.py.
modules() {
  local names
  names=$($python -c "import tiers; print(','.join(tiers.$1))") || return
  $python test/run.py --build build --only e2e --tier "$3" --no-optional-skips --jobs "$2" --match "$names"
}

# No later step repeats its cases, so it must skip none.
ci() {
  env -u BUILD -u PYTHONPATH .ci/run && tail -1 $logs/ci.log | grep -q ', 0 skipped$'
}

one_server() {
  step upgrade $python test/server.py -v BadDaysTest WayBackTest
  SEED=$walk_seed MINUTES=20 step walk $python test/life/walk.py
}

local_agents() {
  TEST_MYSQL_BIN=$MYSQL_BIN step modules modules GATE_LOCAL 2 full,mesos
  step java $python test/java_aurora.py -v
}

rm -rf $logs
mkdir -p $logs
step ci ci

# Only one apt can run, so all is installed first.
step prepare make mesos-programs machine-image deb
one_server &
TEST_MESOS_BIN=$MESOS_BIN step cluster modules GATE_ON_MESOS 1 all,mesos &
local_agents &
step cgroups modules GATE_IN_GUEST 1 all,mesos &
wait

grep -hE '^(FAILED CASE|UNLISTED SKIP) ' $logs/*.log
echo "== $(grep -c ^FAIL $logs/steps) steps have failed after $SECONDS s"
! grep -q ^FAIL $logs/steps
