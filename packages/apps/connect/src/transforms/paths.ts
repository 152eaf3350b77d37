import { OptionError } from './plugin.ts'
import type { Path } from './structs.ts'

export const syntaxKey = {
  'field.syntax.version': {
    type: 'string',
    default: 'v1',
    oneOf: ['v1', 'v2'],
    isCaseInsensitive: true,
    documentation: 'With `V2`, a dot leads to a nested field, and backticks quote a name.',
  },
} as const

/** KIP-821. Within backticks, a backslash escapes a backtick that is next to a dot. */
export function parsePath(
  config: { readonly 'field.syntax.version': 'v1' | 'v2' },
  key: string,
  text: string,
): Path {
  if (config['field.syntax.version'] === 'v1') return [text]
  const step = /(?:`(.*?)(?<!\\)`|([^.`][^.]*))(?:\.(?!$)|$)/sy
  const path: string[] = []
  while (step.lastIndex < text.length) {
    const [match, quoted, plain = ''] = step.exec(text) ?? []
    if (match === undefined) {
      throw new OptionError(key, `must be a field path such as a.b or a.\`b.c\`, got ${text}`)
    }
    path.push(quoted?.replaceAll('\\`.', '`.').replaceAll('.\\`', '.`') ?? plain)
  }
  return path
}
