/** Finds the names that an API report of any of the three languages declares. */

const modifiers =
  /^((export|declare|abstract|static|readonly|protected|async|get|set|class|interface|namespace|enum|type|function|func|def|const|var) (?![=:(<]))*/

/** Returns each name with those that enclose it, such as `Client.consume`. */
export function namesIn(report: string): Set<string> {
  const names = new Set<string>()
  const enclosing: { readonly depth: number; readonly name: string | undefined }[] = []
  const [, code = ''] = /^```\w+\n(.*)^```/ms.exec(report) ?? []
  for (const line of code.split('\n')) {
    const depth = line.search(/\S/)
    if (depth < 0 || /^\s*(import |\/?\*)/.test(line)) continue
    // A line that closes a bracket may open the next member of the same union.
    if (/^\s*[|&)}\]]/.test(line)) continue
    while ((enclosing.at(-1)?.depth ?? -1) >= depth) enclosing.pop()
    enclosing.push({ depth, name: nameOf(line.trimStart()) })
    const path = enclosing.flatMap(({ name }) => name ?? []).join('.')
    names.add(path)
    // Such as the types of an event.
    for (const [, literal] of line.matchAll(/'([\w.-]+)'/g)) names.add(`${path}.${literal}`)
  }
  names.delete('')
  return names
}

function nameOf(declaration: string): string | undefined {
  // Go declares a method outside of its type, and may group constants.
  const [, receiver, method] = /^func \((?:\w+ )?\*?(\w+).*?\) (\w+)/.exec(declaration) ?? []
  if (receiver !== undefined) return `${receiver}.${method}`
  if (/^(const|var) \(/.test(declaration)) return undefined
  return /^[*['"]*([\w$.]+)/.exec(declaration.replace(modifiers, ''))?.[1]
}
