/**
 * The completion scripts for shells. Each passes the line up to the cursor to `safefile __complete`. That command
 * prints either "files", to request local file names, or "words" followed by one candidate per line. The scripts know
 * no commands or options, so a saved script keeps working after an upgrade.
 */
export const COMPLETE = "__complete";

const bash = `_safefile() {
  local kind word
  COMPREPLY=()
  {
    read -r kind
    while IFS= read -r word; do COMPREPLY+=("$word"); done
  } < <("\${1/#\\~/$HOME}" ${COMPLETE} "\${COMP_LINE:0:COMP_POINT}" "$2" 2>/dev/null)
  if [[ $kind == files ]]; then
    compopt -o default
  elif [[ \${COMPREPLY[0]-} == */ ]]; then
    compopt -o nospace
  fi
}
complete -F _safefile safefile
`;

const zsh = `#compdef safefile
_safefile() {
  local -a found
  found=("\${(@f)$(\${~words[1]} ${COMPLETE} "\${words[1,CURRENT-1]} $QIPREFIX$PREFIX" 2>/dev/null)}")
  if [[ $found[1] == files ]]; then
    compset -P '--*='
    _files
    return
  fi
  shift found
  compadd -S '' -- \${(M)found:#*/}
  compadd -- \${found:#*/}
  (( $#found ))
}
if [[ $funcstack[1] == _safefile ]]; then _safefile; else compdef _safefile safefile; fi
`;

const fish = `function __safefile_complete
    set -l found (safefile ${COMPLETE} (commandline -cp | string collect) 2>/dev/null)
    if test "$found[1]" = files
        __fish_complete_path (commandline -ct)
    else
        string join -- \\n $found[2..]
    end
end
complete -c safefile -f -a '(__safefile_complete)'
`;

export const SCRIPTS = { bash, zsh, fish };
export type Shell = keyof typeof SCRIPTS;

export const COMPLETION_HELP = `
Add one line to the shell's start file:
  ~/.bashrc                    source <(safefile completion bash)
  ~/.zshrc, after compinit     source <(safefile completion zsh)
  ~/.config/fish/config.fish   safefile completion fish | source`;
