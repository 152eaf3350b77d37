import { hash } from 'node:crypto'

interface Generated {
  readonly schema: unknown
  /** Two branches of a union must differ in this. */
  readonly key: string
  /** A valid default, if one is known. */
  readonly value?: unknown
}

const primitives = Object.entries({
  null: null,
  boolean: true,
  int: -7,
  long: 2 ** 40,
  float: 1.5,
  double: 2.5e-7,
  bytes: 'b',
  string: 'a "b"',
})

/**
 * Two related, valid Avro schemas. Each choice is a hash of its position in the schema, and the
 * second schema makes a few of them differently.
 */
export function avroPair(seed: string): [string, string] {
  const draw = (label: string) => hash('md5', `${seed}/${label}`, 'buffer').readUInt32BE()
  const variant = (mutationPercent: number) =>
    generate(
      (label, count) =>
        draw(draw(`${label}?`) % 100 < mutationPercent ? `${label}!` : label) % count,
    )
  return [variant(0), variant(2 + (draw('rate') % 8))]
}

function generate(choose: (label: string, count: number) => number): string {
  const defined: string[] = []
  const pick = <T>(label: string, options: readonly T[]) => options[choose(label, options.length)]!

  function named(path: string, type: string, body: () => object, value?: unknown): Generated {
    const name = pick(`${path}.name`, ['A', 'A', 'B']) + path
    const namespace = pick(`${path}.namespace`, ['a', 'a', 'b.c'])
    const aliases = pick(`${path}.aliases`, [
      undefined,
      [`A${path}`],
      [`a.B${path}`, `b.c.A${path}`],
    ])
    const key = `${namespace}.${name}`
    defined.push(key)
    const doc = pick(`${path}.doc`, [undefined, 'text'])
    return { key, value, schema: { aliases, owner: doc, ...body(), doc, namespace, name, type } }
  }

  function field(path: string): object {
    const { schema, value } = type(path)
    const prefix = pick(`${path}.field`, ['x', 'x', 'y'])
    return {
      // Avro's checker throws if a field is its own alias.
      aliases: pick(`${path}.was`, [undefined, [(prefix === 'x' ? 'y' : 'x') + path]]),
      order: pick(`${path}.order`, [undefined, 'ascending', 'ignore']),
      default: pick(`${path}.default`, [undefined, value, value]),
      type: schema,
      name: prefix + path,
    }
  }

  function children(path: string): string[] {
    return [0, 1, 2]
      .map((index) => path + index)
      .filter((child) => choose(`${child}.exists`, 4) > 0)
  }

  function type(path: string): Generated {
    if (choose(`${path}.union`, 8) > 0) return single(path)
    const branches = new Map<string, Generated>()
    for (const child of [path, ...children(`${path}u`)]) {
      const count = defined.length
      const branch = single(child)
      if (branches.has(branch.key)) defined.length = count
      else branches.set(branch.key, branch)
    }
    const all = [...branches.values()]
    return { key: 'union', value: all[0]?.value, schema: all.map(({ schema }) => schema) }
  }

  function single(path: string): Generated {
    const leaves = ['primitive', 'primitive', 'primitive', 'enum', 'fixed', 'reference']
    const kinds = path.length > 2 ? leaves : [...leaves, 'record', 'record', 'array', 'map']
    const kind = path === '' ? 'record' : pick(`${path}.kind`, kinds)
    switch (kind) {
      case 'record':
        return named(path, kind, () => ({ fields: children(path).map(field) }))
      case 'enum': {
        const symbols = ['S', ...children(`S${path}`)]
        return named(path, kind, () => ({ symbols, default: pick(path, [undefined, 'S']) }), 'S')
      }
      case 'fixed':
        return named(path, kind, () => ({ size: pick(path, [4, 8]) }))
      case 'array':
        return { key: kind, value: [], schema: { items: type(`${path}e`).schema, type: kind } }
      case 'map':
        return { key: kind, value: {}, schema: { values: type(`${path}e`).schema, type: kind } }
      case 'reference': {
        const key = pick(path, defined)
        return { key, schema: key }
      }
      default: {
        const [key, value] = pick(path, primitives)
        const forms = [key, { type: key }, { logicalType: 'date', type: key }]
        return { key, value, schema: pick(`${path}.form`, forms) }
      }
    }
  }

  return JSON.stringify(type('').schema)
}
