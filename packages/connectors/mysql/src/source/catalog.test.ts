import { expect, it, vi } from 'vitest'
import type { Session } from '../connection.ts'
import { concurrentDdlError } from '../errors.ts'
import { Catalog } from './catalog.ts'
import type { SourceContext } from './source-config.ts'

const table = { db: 'shop', name: 'orders' }

/** The first `failures` queries fail with `errno`. Timers fire at once. */
function setUp(errno: number, failures: number) {
  let count = 0
  const query = vi.fn(async () => {
    if (count++ < failures) throw Object.assign(new Error('failed'), { errno })
    return []
  })
  const setTimer = (_: number, callback: () => void) => {
    queueMicrotask(callback)
    return { cancel() {} }
  }
  const lists = ['database.include', 'database.exclude', 'table.include', 'table.exclude']
  const filters = Object.fromEntries(lists.map((list) => [`${list}.list`, '']))
  const config = { ...filters, 'snapshot.mode': 'initial_only' }
  const context = { config, clock: { setTimer }, signal: new AbortController().signal }
  const catalog = new Catalog(context as unknown as SourceContext, { query } as unknown as Session)
  return { catalog, query }
}

it.each(['awaitDdl', 'describe', 'showCreate'] as const)(
  '%s retries a read that meets concurrent DDL',
  async (method) => {
    const { catalog, query } = setUp(concurrentDdlError, 2)
    await catalog[method](table)
    expect(query).toHaveBeenCalledTimes(3)
  },
)

it.each([
  ['DDL that does not end', concurrentDdlError, Infinity],
  ['another error', 1053, 1],
])('a read fails at %s', async (_, errno, failures) => {
  await expect(setUp(errno, failures).catalog.awaitDdl(table)).rejects.toMatchObject({ errno })
})
