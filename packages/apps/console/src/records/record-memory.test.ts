import { expect, it } from 'vitest'
import { RecordMemory } from './record-memory.ts'

it('rejects readers while others hold the memory', async () => {
  const memory = new RecordMemory(100)
  const [first, second] = [memory.budget(), memory.budget()]
  const read = (budget: typeof first, bytes: number) => budget.decode(() => bytes, Number)
  await read(first, 500)
  await expect(read(second, 1)).rejects.toMatchObject({ statusCode: 429 })
  // A reader releases its previous batch first, so one of them always makes progress.
  await read(first, 500)
  first[Symbol.dispose]()
  await expect(read(second, 1)).resolves.toBe(1)
})
