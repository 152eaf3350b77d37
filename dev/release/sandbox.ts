/** Makes a compiled module work in Jest's sandbox, by redirecting globals to sandbox-globals.ts. */
import { join } from 'node:path'
import { type ESTree, parseSync, Visitor } from 'rolldown/utils'
import * as globals from './sandbox-globals.ts'

const globalsPath = join(import.meta.dirname, 'sandbox-globals.ts')
const namespace = '__globals'
/** The global classes whose instances Node's core returns or throws. */
const coreClasses =
  /^((Aggregate|Range|Syntax|Type|URI)?Error|Promise|Uint8Array|ArrayBuffer|Date|AbortSignal)$/

interface Span {
  readonly start: number
  readonly end: number
}

export function withSandboxGlobals(code: string): string {
  const edits: (Span & { readonly text: string })[] = []
  const replace = ({ start, end }: Span, name: string) => {
    if (Object.hasOwn(globals, name)) edits.push({ start, end, text: `${namespace}.${name}` })
  }
  const replaceCallee = ({ callee }: ESTree.CallExpression | ESTree.NewExpression) => {
    if (callee.type === 'Identifier') replace(callee, callee.name)
  }
  new Visitor({
    MemberExpression(node) {
      const { object, property, computed } = node
      if (computed || object.type !== 'Identifier' || property.type !== 'Identifier') return
      replace(node, `${object.name}_${property.name}`)
    },
    NewExpression: replaceCallee,
    CallExpression: replaceCallee,
    BinaryExpression({ operator, right }) {
      if (operator !== 'instanceof' || right.type !== 'Identifier') return
      const { start, end, name } = right
      if (coreClasses.test(name))
        edits.push({ start, end, text: `${namespace}.inAnyRealm(${name})` })
    },
  }).visit(parseSync('module.mjs', code).program)
  if (edits.length === 0) return code
  let result = `import * as ${namespace} from ${JSON.stringify(globalsPath)};`
  let position = 0
  for (const { start, end, text } of edits.sort((a, b) => a.start - b.start)) {
    result += code.slice(position, start) + text
    position = end
  }
  return result + code.slice(position)
}
