import { mkdtempDisposableSync } from 'node:fs'
import { appendFile, readFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, it } from 'vitest'
import { checkSinkContract, checkSourceContract } from './contract.ts'

let directory: ReturnType<typeof mkdtempDisposableSync>
beforeAll(() => {
  directory = mkdtempDisposableSync(join(tmpdir(), 'naru-file-'))
})
afterAll(() => directory.remove())

describe.concurrent('file connectors', () => {
  it('source delivers every line exactly once through crashes', async () => {
    const file = join(directory.path, 'in.txt')
    await checkSourceContract({
      config: {
        'connector.class': 'FileStreamSource',
        file,
        topic: 'lines',
        'poll.interval.ms': '10',
      },
      guarantee: 'exactly-once',
      workerSettings: { 'file.allowed.paths': directory.path },
      isReplicated: true,
      topic: 'lines',
      write: (ids) => appendFile(file, ids.map((id) => `${id}\n`).join('')),
      idOf: Number,
    })
  })

  it('sink delivers every record through crashes', async () => {
    const file = join(directory.path, 'out.txt')
    await checkSinkContract({
      config: { 'connector.class': 'FileStreamSink', file },
      guarantee: 'at-least-once',
      workerSettings: { 'file.allowed.paths': directory.path },
      isReplicated: true,
      read: async () => {
        const lines = (await readFile(file, 'utf8')).matchAll(/^\{"id":(\d+),"text":"item \1"\}$/gm)
        return [...lines].map(([, id]) => Number(id))
      },
    })
  })
})
