# shellcheck shell=bash
# Chooses the Go versions and the build flags of .ci/run.

export HOME=${HOME:-/root}
export PATH=$PATH:/usr/local/go/bin
command -v go >/dev/null || { printf 'ci: FAILED: no go on PATH or in /usr/local/go/bin\n'; exit 1; }

# toolchain VERSION prints the installed Go if that is of the same series. Otherwise it prints VERSION,
# which the go command downloads from the module proxy.
toolchain() {
  local installed
  installed=$(GOTOOLCHAIN=local go env GOVERSION)
  if [[ $installed == "${1%.*}".* ]]; then
    printf '%s\n' "${installed%%[ -]*}"
  else
    printf '%s\n' "$1"
  fi
}

# The supported versions. A step uses the oldest unless it says otherwise.
oldest_go=$(toolchain go1.26.8)
newest_go=$(toolchain go1.27.3)
export GOTOOLCHAIN=$oldest_go GOWORK=off

# GOFLAGS is replaced, so that none of the caller's flags can change the outcome. Stamping is off because
# git refuses to describe a clone that another user owns. The linter includes go vet. Results are not cached,
# because Go does not see the source of the programs that a test builds.
export GOFLAGS='-buildvcs=false -count=1 -timeout=20m -vet=off'
# On a bare machine most of the time goes into compiling. That takes a fifth less without data for
# debuggers, and if the tools collect their garbage less often. The tag drops a large unused dependency of gin.
GOFLAGS+=" -gcflags=all=-dwarf=false -ldflags=-w '-toolexec=env GOGC=400' -tags=nomsgpack"
# Only the nested modules use these large dependencies, and never for long. They compile faster without optimization.
GOFLAGS+=$(printf " '-gcflags=%s/...=-dwarf=false -N -l'" k8s.io sigs.k8s.io google.golang.org/grpc \
  github.com/{envoyproxy,getkin,gin-gonic,hashicorp,miekg,nats-io,oapi-codegen,quic-go})

# By default every test binary with the race detector, and each copy that it starts, sleeps for a second at its exit.
export GORACE=atexit_sleep_ms=0
# Property tests draw the same values in each run, except in the stress stage.
export RAPID_SEED=1

# Long tests also wait for timers and other processes, so this flag runs one package more than there are cores.
parallel=-p=$(($(nproc) + 1))

# go_test ARG... runs go test, and keeps its output for the summary.
go_test() {
  go test "$@" 2>&1 | tee -a "$scratch/tests.log"
}

# race_test ARG... is go_test with the race detector, which also turns on poison mode; see internal/poison.
# It uses the newest Go, because the detector of Go 1.26 can crash in testing/synctest: https://go.dev/issue/78156.
race_test() {
  GOTOOLCHAIN=$newest_go go_test -race "$@"
}
