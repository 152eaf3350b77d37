import { mkdtempDisposableSync } from 'node:fs'
import { appendFile, readFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'vitest'
import { checkSinkContract, checkSourceContract } from './contract.ts'

describe('file connectors', () => {
  it('source delivers every line exactly once through crashes', async () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-file-'))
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
      topic: 'lines',
      write: (ids) => appendFile(file, ids.map((id) => `${id}\n`).join('')),
      idOf: Number,
    })
  })

  it('sink delivers every record through crashes', async () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-file-'))
    const file = join(directory.path, 'out.txt')
    await checkSinkContract({
      config: { 'connector.class': 'FileStreamSink', file },
      guarantee: 'at-least-once',
      workerSettings: { 'file.allowed.paths': directory.path },
      read: async () => {
        const lines = (await readFile(file, 'utf8')).matchAll(/^\{"id":(\d+),"text":"item \1"\}$/gm)
        return [...lines].map(([, id]) => Number(id))
      },
    })
  })
})
