// Readiness probe: exits with 0 if this container's broker is ready, and with 1 otherwise,
// including on connection errors. Starts faster than the CLI. A service passes its port.
import { get } from 'node:http'

get(`http://localhost:${process.argv[2] ?? 9392}/healthz/ready`, (response) => {
  response.pipe(process.stdout)
  process.exitCode = response.statusCode === 200 ? 0 : 1
})
