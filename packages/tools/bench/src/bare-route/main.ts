/** The baseline of the registry benchmark: one Fastify route that returns a constant object. */
import { fastify } from 'fastify'

const body = { schema: process.argv[2] }
const app = fastify().get('/schemas/ids/:id', () => body)
process.on('disconnect', () => process.exit())
process.send?.({ event: 'ready', url: await app.listen({ host: '127.0.0.1', port: 0 }) })
