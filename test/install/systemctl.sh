#!/bin/bash
# Stands in for `systemctl enable --now UNIT...`, `stop NAME...` and `restart [--no-block] NAME...` on the host of
# host.ts. It runs the commands of each service with its user, variables and directories. It knows no sandbox, no timer,
# and no path that needs quotes.
set -euo pipefail
waits=yes
if [[ ${2-} == --no-block ]]; then
  waits=
  set -- "$1" "${@:3}"
fi
if [[ $1 == stop || $1 == restart ]]; then
  units=()
  for name in "${@:2}"; do
    units+=("/etc/safefile/units/$name.service")
    [[ -f /run/$name.pid ]] || continue
    pid=$(<"/run/$name.pid")
    kill "$pid"
    # The first process of the host reaps nobody.
    while grep -qs '^State:[^Z]*$' "/proc/$pid/status"; do sleep 0.1; done
    rm "/run/$name.pid"
  done
  [[ $1 == restart ]] || exit 0
  set -- enable --now "${units[@]}"
fi
[[ "$1 $2" == "enable --now" ]]
shift 2

values() { sed -n "s/^$1=//p" "$unit" | sed "s/%N/$(basename "$unit" .service)/g"; }

# Runs a command line of the unit. With @ before the program, the next word is its name. $2 may be `exec`.
execute() {
  local user directory words
  user=$(values User) directory=$(values WorkingDirectory)
  read -ra words <<<"${1#-}"
  [[ ${words[0]} == @* ]] || words=("@${words[0]}" "${words[@]}")
  cd "${directory:-/}"
  # shellcheck disable=SC2046,SC2016
  ${2-} env -i PATH="$PATH" $(values Environment) setpriv --reuid "$user" --regid "$user" --init-groups \
    bash --norc -c 'exec -a "$1" "${0#@}" "${@:2}"' "${words[@]}"
}

for unit; do
  for each in $(values RuntimeDirectory); do install -d -o "$(values User)" "/run/$each"; done
  for each in $(values StateDirectory); do install -d -o "$(values User)" "/var/lib/$each"; done
  if [[ $(values Type) == oneshot ]]; then execute "$(values ExecStart)"; fi
done
for unit; do
  if [[ $(values Type) == exec ]]; then
    (exec </dev/null >>/var/log/journal.txt 2>&1 && execute "$(values ExecStart)" exec) &
    echo $! >"/run/$(basename "$unit" .service).pid"
  fi
done
[[ $waits ]] || exit 0
for unit; do
  if [[ $(values ExecStartPost) ]]; then execute "$(values ExecStartPost)" || { cat /var/log/journal.txt && exit 1; }; fi
done
