import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { nextState, type TableChange, type TableShape, type TableState } from './table-state.ts'
import { lacksRows } from './table-version.ts'

/** `values` identifies what the rows hold in a column, and is 0 for its initial value. */
type Table = ReadonlyMap<string, { readonly type: string; readonly values: number }>

const statement = fc.record({
  op: fc.constantFrom('add', 'compute', 'drop', 'rename', 'widen', 'convert', 'truncate', 'swap'),
  name: fc.constantFrom('a', 'b', 'c'),
  target: fc.constantFrom('a', 'b', 'c'),
  nowMs: fc.nat(20),
  isSeen: fc.boolean(),
})

const shapeOf = (table: Table): TableShape => ({
  columns: [...table].map(([name, { type, values }]) => ({
    name,
    type,
    initial: values === 0 ? 'null' : undefined,
  })),
  key: ['id'],
  primaryKey: ['id'],
  omitted: [],
  isReadable: true,
})

it('tells a sink that misses versions of every change that it cannot derive', async () => {
  const property = fc.property(fc.array(statement), fc.boolean(), (statements, mayReload) => {
    const table = new Map([['id', { type: 'int32', values: 1 }]])
    const next = (state: TableState | undefined, change: TableChange, nowMs: number) =>
      nextState(
        't',
        state,
        { ...change, shape: shapeOf(table) },
        { nowMs, mayReload, mayClear: true },
      )
    let state = next(undefined, {}, 0)
    let copy = { state, table: new Map(table), hasOldRows: false }
    for (const [at, { op, name, target, nowMs, isSeen }] of statements.entries()) {
      const [column, values] = [table.get(name), at + 2]
      if (op === 'add' && !column) table.set(name, { type: 'int32', values: 0 })
      if (op === 'compute' && !column) table.set(name, { type: 'int32', values })
      if (op === 'widen' && column) table.set(name, { ...column, type: 'int64' })
      if (op === 'convert' && column) table.set(name, { ...column, values })
      if (op === 'drop') table.delete(name)
      if (op === 'rename' && column && !table.has(target)) {
        table.delete(name)
        table.set(target, { ...column, values })
      }
      const rows = op === 'truncate' ? 'truncated' : op === 'swap' ? 'replaced' : undefined
      const previous = state
      state = next(
        state,
        { ...(rows && { rows }), rewritten: op === 'convert' ? [name] : [] },
        nowMs,
      )
      if (state.version !== previous.version) {
        expect(state.version).toBeGreaterThanOrEqual(Math.max(nowMs, previous.version + 1))
      }
      if (state.reloaded > previous.reloaded) expect(state.due?.rows).toBe('all')
      if (mayReload) expect(lacksRows(state)).toBe(false)
      expect(state.cleared > previous.cleared).toBe(op === 'truncate')
      copy.hasOldRows ||= rows !== undefined
      if (!isSeen || lacksRows(state)) continue
      const isCleared = Math.max(state.cleared, state.replaced) > copy.state.version
      expect(isCleared).toBe(copy.hasOldRows)
      if (!isCleared && state.reloaded === copy.state.reloaded) {
        for (const [key, each] of table) expect(each.values).toBe(copy.table.get(key)?.values ?? 0)
      }
      copy = { state, table: new Map(table), hasOldRows: false }
    }
  })
  await fc.assert(property, { numRuns: 1000 })
})
