import { SimulatedClock } from '@naru/fakes'
import { expect, it, vi } from 'vitest'
import { ScriptParser } from './script-parser.ts'

it.each([
  ['names', `SELECT ${'a,'.repeat(30_000)} a FROM s`],
  ['comments', `${'/**/'.repeat(60_000)} SHOW STREAMS`],
  ['semicolons', ';'.repeat(60_000)],
  ['numbers without spaces', `SELECT ${'1.1e1'.repeat(60_000)} FROM s`],
  ['statements', 'SHOW STREAMS;'.repeat(10_001)],
])('rejects a script with too many %s', async (_, script) => {
  const parsing = new ScriptParser(new SimulatedClock()).parse(script)
  await expect(parsing).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
})

it('pauses between the statements of a long script, and lets a short one pass', async () => {
  const clock = new SimulatedClock()
  let now = 0
  vi.spyOn(clock, 'monotonic').mockImplementation(() => (now += 5))
  const parser = new ScriptParser(clock)
  const finished: number[] = []
  const parse = async (count: number) =>
    finished.push((await parser.parse('SHOW STREAMS;'.repeat(count))).length)
  const long = parse(100)
  await new Promise(setImmediate)
  await parse(50)
  await clock.drive(long)
  expect(finished).toEqual([50, 100])
})

it("rejects Flink's hints that change a result, and ignores the others", async () => {
  const parser = new ScriptParser(new SimulatedClock())
  const parse = (query: string) => parser.parse(`SHOW STREAMS; SELECT ${query};`)
  await expect(parse("/*+ STATE_TTL('s' = '1d') */ a FROM s")).rejects.toThrow('hint STATE_TTL')
  await expect(parse("a FROM s /*+ OPTIONS('k' = 'v') */")).rejects.toThrow('hint OPTIONS')
  expect(await parse("/*+ BROADCAST(s) */ '/*+ OPTIONS() */' FROM s")).toHaveLength(2)
})
