#!/usr/bin/env bash
# prepare.sh server|cli|client builds what that npm package contains. npm runs it before it packs a directory, which it
# also does to install from a git URL.
set -euo pipefail
cd -P "$(dirname "${BASH_SOURCE[0]}")/.."
# The output of `npm pack` is the name of the package.
exec >&2

# npm also runs it after it has installed this repository's own dependencies. No package is wanted then.
if [[ ${npm_command:-} =~ ^(ci|install)$ && ${npm_config_local_prefix:-} -ef . && ${npm_config_global:-} != true ]]; then
  exit 0
fi

# For a global installation from git, npm before 12 runs a second global installation into the same directory. That
# leaves a link to a deleted clone and reports success; with --install-links, the two race.
if [[ -n ${_PACOTE_NO_PREPARE_:-} && ${npm_config_global:-} == true ]]; then
  echo "This npm cannot install globally from git. Run 'npm pack' with the URL, then 'npm install --global' with the file."
  exit 1
fi

# The options undo those of the calling npm, which arrive as variables.
if [[ ! -x node_modules/.bin/tsc ]]; then
  parts=(--workspaces --include-workspace-root)
  if [[ $1 == client ]]; then
    # The client needs a fraction of the server's dependencies. They go again, or `make` would take them for all.
    parts=(--workspace clients/typescript)
    trap 'rm -rf node_modules' EXIT
  fi
  npm ci --prefix "$PWD" --global=false --dry-run=false "${parts[@]}" \
    --include=dev --include=optional --ignore-scripts --loglevel=error
fi
PATH=$PWD/node_modules/.bin:$PATH

[[ $1 == server ]] || cp LICENSE "clients/${1/client/typescript}"
if [[ $1 == client ]]; then
  tsc -b clients/typescript
  node clients/typescript/commonjs.mjs
else
  scripts/compile.sh packages
  if [[ $1 == server ]]; then
    node dist/scripts/bundle/main.js
    node dist/scripts/console/main.js
  else
    node dist/scripts/bundle/main.js command
  fi
  node dist/scripts/packages/prepare.js "$1"
fi
