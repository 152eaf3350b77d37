/** Reads the steps that a page asks its reader to take. */

export type Step =
  /** `output` is what the page shows below the command, if it shows a transcript. */
  | { readonly kind: 'run'; readonly command: string; readonly output?: string }
  | { readonly kind: 'save'; readonly file: string; readonly content: string }
  | { readonly kind: 'press'; readonly key: string }
  | { readonly kind: 'open'; readonly link: string }
  | { readonly kind: 'click'; readonly button: string }

/** A code block, or a span of code or bold text with the words that make it a step. */
const tokens =
  /^```(?<language>\w*)\n(?<block>.*?)^```$|Save\sthis\sas\s`(?<file>[^`]+)`|Press\s`(?<key>\w)`\sin\sthe\sfirst\sterminal|[Oo]pen\s\*\*(?<link>[^*]+)\*\*|[Pp]ress\s\*\*(?<button>[^*]+)\*\*|`(?<span>[^`]+)`/gms
const inlineCommand = /^(cd|curl|docker|export|kcat|naru|node|npm|npx)\s/

/**
 * Returns a page's steps in order: the lines of `sh` blocks, the `$` lines of `console` blocks, the
 * blocks that follow "Save this as `FILE`", each "Press `KEY` in the first terminal", and each
 * "open **LINK**" and "press **BUTTON**" in the console.
 *
 * @throws Error for any other block, and for a command in running text. Neither would be tested.
 */
export function stepsOf(markdown: string): Step[] {
  const steps: Step[] = []
  let nextFile: string | undefined
  for (const { groups = {} } of markdown.matchAll(tokens)) {
    const { language, block, file, key, link, button, span } = groups
    if (span !== undefined && inlineCommand.test(span))
      throw new Error(`A command must be in a code block, got \`${span}\``)
    if (key !== undefined) steps.push({ kind: 'press', key })
    if (link !== undefined) steps.push({ kind: 'open', link })
    if (button !== undefined) steps.push({ kind: 'click', button })
    nextFile = file ?? nextFile
    if (block === undefined) continue
    if (nextFile === undefined) steps.push(...commandsOf(language, block))
    else steps.push({ kind: 'save', file: nextFile, content: block })
    nextFile = undefined
  }
  return steps
}

function commandsOf(language: string | undefined, block: string): Step[] {
  if (language === 'sh') {
    const lines = block.split(/(?<!\\)\n/).filter((line) => !/^(#|$)/.test(line))
    return lines.map((command) => ({ kind: 'run', command }))
  }
  if (language !== 'console' || !block.startsWith('$ '))
    throw new Error(`A code block must be commands, a transcript or a file to save, got:\n${block}`)
  const entries = block.split(/^\$ /m).slice(1)
  return entries.map((entry) => {
    const [command = '', ...lines] = entry.split(/(?<!\\)\n/)
    return { kind: 'run', command, output: lines.join('\n').trim() }
  })
}
