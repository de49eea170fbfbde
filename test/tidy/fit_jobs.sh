#!/usr/bin/env bash
# Builds fit their jobs to the free memory of the machine and of each cgroup. Usage: fit_jobs.sh SOURCE_DIR
set -euo pipefail
fit=$1/cmake/fit_jobs.sh
HANSE_SYSTEM_ROOT=$(mktemp -d)
export HANSE_SYSTEM_ROOT
trap 'rm -rf "$HANSE_SYSTEM_ROOT"' EXIT
cd "$HANSE_SYSTEM_ROOT"
gib=$((1 << 30))
expect() { [ "$2" = "$3" ] || { echo "$1: $2 instead of $3"; exit 1; }; }

mkdir -p proc/self sys/fs/cgroup/{slice/job,memory}
echo "MemAvailable: $((16 << 20)) kB" >proc/meminfo
expect "without a cgroup" "$("$fit" 2048)" 8

echo 0::/slice/job >proc/self/cgroup
echo max >sys/fs/cgroup/slice/job/memory.max
echo $((8 * gib)) >sys/fs/cgroup/slice/memory.max
echo $((5 * gib)) >sys/fs/cgroup/slice/memory.current
printf 'anon %d\nactive_file %d\ninactive_file %d\n' $((2 * gib)) $gib $((2 * gib)) >sys/fs/cgroup/slice/memory.stat
expect "below a parent's limit, whose cached files count as free" "$("$fit" 2048)" 3
echo $((6 * gib)) >sys/fs/cgroup/slice/memory.high
expect "below the limit at which the kernel throttles" "$("$fit" 2048)" 2
echo max >sys/fs/cgroup/slice/memory.high

echo 4:memory:/docker/unseen >>proc/self/cgroup
echo $((4 * gib)) >sys/fs/cgroup/memory/memory.limit_in_bytes
echo 0 | tee sys/fs/cgroup/memory/memory.{usage_in_bytes,stat} >/dev/null
expect "in a container with cgroups of version 1" "$("$fit" 2048)" 2
expect "without room for any" "$("$fit" 8192)" 1

# Each job notes how many run beside it. It ends when two have begun, so it would hang if only one could run.
mkdir running
# shellcheck disable=SC2016 # the job's own shell expands it
job='touch "running/$0"; ls running | wc -l >>counts; until [ "$(wc -l <counts)" -ge 2 ]; do sleep 0.05; done; sleep 0.1; rm "running/$0"'
run_jobs() { # run_jobs SITUATION FOLDER
  local name status=0
  : >counts
  for name in 1 2 3 4 5 6; do timeout 60 "$fit" 2048 "$2" sh -c "$job" $name & done
  wait
  expect "jobs that have run $1" "$(wc -l <counts)" 6
  "$fit" 2048 "$2" sh -c 'exit 7' || status=$?
  expect "the status of a job $1" $status 7
}
run_two_at_once() {
  run_jobs "$@"
  expect "jobs at once $1" "$(sort -n counts | tail -1)" 2
}
run_two_at_once "on a local disk" turns

# This flock behaves as on the file system that the name of the locked file's folder stands for.
mkdir bin tmp without_locks
cat >bin/flock <<SCRIPT
#!/usr/bin/env bash
file=/proc/self/fd/\${!#}
case \$(readlink "\$file") in
  */nfs/*) [[ \$1 != --shared || \$(stat -c %A "\$file") == lr* ]] || { echo "flock: Bad file descriptor" >&2; exit 65; } ;;
  */without_locks/*) echo "flock: No locks available" >&2; exit 71 ;;
esac
exec $(command -v flock) "\$@"
SCRIPT
chmod +x bin/flock
export PATH=$PWD/bin:$PATH
TMPDIR=$PWD/without_locks run_two_at_once "on NFS" nfs
TMPDIR=$PWD/tmp run_two_at_once "in a folder without locks" without_locks
TMPDIR=$PWD/without_locks run_jobs "on a machine without locks" without_locks
echo "jobs fit the memory"
