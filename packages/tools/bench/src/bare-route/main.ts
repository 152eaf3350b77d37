/** The baseline of the lookup benchmarks: Fastify routes that return a constant. */
import { fastify } from 'fastify'

const text = process.argv[2] as string
const body = JSON.parse(text)
const app = fastify()
  .get('/schemas/ids/:id', () => body)
  .post('/query', () => text)
process.on('disconnect', () => process.exit())
process.send?.({ event: 'ready', url: await app.listen({ host: '127.0.0.1', port: 0 }) })
