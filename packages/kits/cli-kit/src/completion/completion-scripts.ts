/**
 * The completion scripts. Each holds the whole table, so that a Tab starts no process, and walks
 * the words before the cursor in the same way: a word is the value of a pending option, an option,
 * a subcommand, or else an argument. `help` is passed over, so that it completes commands.
 */
import { shellWord } from '@naru/base'
import type { Candidate, Completion, CompletionTable } from './completion-table.ts'

export const completionScripts = { bash: bashScript, zsh: zshScript, fish: fishScript }

/** Does without associative arrays and `compopt`, which the bash 3.2 of macOS lacks. */
function bashScript(name: string, table: CompletionTable): string {
  return `${lookupFunction(name, table, ({ word }) => word)}
_${name}() {
  # Bash splits words at = and :, as in localhost:9092. Join the parts that no space separates.
  local line=" \${COMP_LINE:0:COMP_POINT}" part words=()
  for part in "\${COMP_WORDS[@]:0:COMP_CWORD}"; do
    if [[ $line == [[:space:]]* ]]; then words+=("$part"); else words[\${#words[@]}-1]+=$part; fi
    line=\${line#*"$part"}
  done
  local current=\${line#"\${line%%[![:space:]]*}"}
  if [[ $line != [[:space:]]* ]]; then
    current=\${words[\${#words[@]}-1]}$line
    words=("\${words[@]:0:\${#words[@]}-1}")
  fi
${walk(name, `"\${words[@]:1}"`)}
  [[ $current == --*=* ]] && current=\${current#*=}
  COMPREPLY=()
  for word in "\${candidates[@]}"; do
    [[ $word == "$current"* ]] && COMPREPLY+=("$word")
  done
  if [[ $is_path ]] && ! compopt -o default 2> /dev/null; then
    local IFS=$'\\n'
    COMPREPLY=($(compgen -f -- "$current"))
  fi
  return 0
}

complete -F _${name} ${name}
`
}

/** Works both when it is sourced and as a file in `fpath`. */
function zshScript(name: string, table: CompletionTable): string {
  const format = ({ word, description }: Candidate) =>
    description ? `${word}:${description}` : word
  return `#compdef ${name}

${lookupFunction(name, table, format)}
_${name}() {
  local current=$PREFIX
${walk(name, `"\${(@)words[2,CURRENT-1]}"`)}
  [[ $current == --*=* ]] && compset -P 1 '*='
  if [[ -n $is_path ]]; then _files; else _describe ${name} candidates; fi
}

if [[ $funcstack[1] == _${name} ]]; then _${name} "$@"; else compdef _${name} ${name}; fi
`
}

/** For bash and zsh. Fails for an unknown key. */
function lookupFunction(
  name: string,
  table: CompletionTable,
  format: (candidate: Candidate) => string,
): string {
  const cases = casesOf(table, ({ candidates, isPath, isVariadic }) => [
    `candidates=(${candidates.map(format).map(shellWord).join(' ')})`,
    ...(isPath ? ['is_path=1'] : []),
    ...(isVariadic ? ['is_variadic=1'] : []),
  ]).map(([keys, body]) => `    ${keys.map(shellWord).join(' | ')})\n      ${body} ;;`)
  return `_${name}_lookup() {
  candidates=() is_path= is_variadic=
  case $1 in
${cases.join('\n')}
    *) return 1 ;;
  esac
}
`
}

/** For bash and zsh. Ends with the lookup for the word `$current`. */
function walk(name: string, words: string): string {
  const lookup = `_${name}_lookup`
  return `  local command=${name} index=0 pending= word is_path is_variadic
  local -a candidates
  for word in ${words}; do
    if [[ -n $pending ]] && ${lookup} "$pending" && [[ -z $is_variadic || $word != -* ]]; then
      [[ -n $is_variadic ]] || pending=
    elif [[ $word == -?* ]]; then
      pending="$command $word"
      ${lookup} "$pending" || pending=
    elif ${lookup} "$command $word -"; then
      command="$command $word"
    elif [[ $word != help ]]; then
      index=$((index + 1))
    fi
  done
  if [[ -n $pending ]] && ${lookup} "$pending" && [[ -z $is_variadic || $current != -* ]]; then :
  elif [[ $current == --*=* ]]; then ${lookup} "$command \${current%%=*}"
  elif [[ $current == -* ]]; then ${lookup} "$command -"
  else ${lookup} "$command $index" || ${lookup} "$command ..."
  fi`
}

function fishScript(name: string, table: CompletionTable): string {
  const lookup = `__${name}_lookup`
  const fishQuote = (text: string) => `'${text.replace(/['\\]/g, '\\$&')}'`
  const format = ({ word, description }: Candidate) =>
    description ? `${fishQuote(word)}\\t${fishQuote(description)}` : fishQuote(word)
  const cases = casesOf(table, ({ candidates, isPath, isVariadic }) => [
    `set candidates ${candidates.map(format).join(' ')}`.trim(),
    ...(isPath ? ['set is_path 1'] : []),
    ...(isVariadic ? ['set is_variadic 1'] : []),
  ]).map(([keys, body]) => `    case ${keys.map(fishQuote).join(' ')}\n      ${body}`)
  return `function ${lookup} --no-scope-shadowing
  set candidates; set is_path; set is_variadic
  switch $argv[1]
${cases.join('\n')}
    case '*'
      return 1
  end
  return 0
end

function __${name}_complete
  set -l command ${name}; set -l index 0; set -l pending
  set -l candidates; set -l is_path; set -l is_variadic; set -l prefix ''
  set -l current (commandline --current-token --cut-at-cursor)
  set -l words (commandline --current-process --tokenize --cut-at-cursor)
  for word in $words[2..-1]
    if set -q pending[1]; and ${lookup} $pending; and not string match -q -- '1 -*' "$is_variadic $word"
      set -q is_variadic[1]; or set pending
    else if string match -qr -- '^-.' $word
      set pending "$command $word"
      ${lookup} $pending; or set pending
    else if ${lookup} "$command $word -"
      set command "$command $word"
    else if test "$word" != help
      set index (math $index + 1)
    end
  end
  if set -q pending[1]; and ${lookup} $pending; and not string match -q -- '1 -*' "$is_variadic $current"
  else if set -l parts (string match -r -- '^(--[^=]*)=(.*)' "$current")
    ${lookup} "$command $parts[2]"
    set prefix "$parts[2]="; set current $parts[3]
  else if string match -q -- '-*' "$current"
    ${lookup} "$command -"
  else
    ${lookup} "$command $index"; or ${lookup} "$command ..."
  end
  set -q is_path[1]; and set candidates (__fish_complete_path "$current")
  string join -- \\n $prefix$candidates
end

complete --command ${name} --erase
complete --command ${name} --no-files --arguments '(__${name}_complete)'
`
}

/** Groups the keys that have the same statements, as most options of most commands do. */
function casesOf(
  table: CompletionTable,
  statementsOf: (completion: Completion) => string[],
): [keys: string[], body: string][] {
  const groups = Map.groupBy(table, ([, completion]) => statementsOf(completion).join('; '))
  return [...groups].map(([body, entries]) => [entries.map(([key]) => key), body])
}
