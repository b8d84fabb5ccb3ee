# shellcheck shell=bash
# Finds what has changed, for .ci/fuzz and .ci/run changed. test/faults has the same rule in Go.

# base_commit [COMMIT] prints COMMIT if that exists. Otherwise it prints the commit at which this branch left the main one,
# or HEAD if there is none. If nothing has changed since, it prints the parent of HEAD. It fails if the history is too
# short, and outside a clone.
base_commit() {
  local ref base=HEAD
  [[ -e .git ]] || return 1
  if [[ -n ${1-} ]] && git rev-parse --verify --quiet "$1^{commit}"; then
    return
  fi
  for ref in origin/HEAD origin/main main HEAD; do
    base=$(git merge-base HEAD "$ref") && break
  done
  [[ -n $(changed_files "$base") ]] || base=HEAD^
  git rev-parse --verify --quiet "$base"
}

# changed_files COMMIT prints the files of the working tree that differ from a commit. A renamed file has both names.
changed_files() {
  git -c core.quotePath=false diff --name-only --no-renames "$1" -- &&
    git -c core.quotePath=false ls-files --others --exclude-standard
}
