// Readiness probe: exits with 0 if this container's broker is ready, and with 1 otherwise,
// including on connection errors. Starts faster than the CLI. A service passes its port.
import { get } from 'node:http'

const target = `localhost:${process.argv[2] ?? 9392}/healthz/ready`

function report(response) {
  response.pipe(process.stdout)
  process.exitCode = response.statusCode === 200 ? 0 : 1
}

get(`http://${target}`, report).on('error', async () => {
  // The port may use TLS. The probe sends nothing secret, and the certificate may name another host.
  const https = await import('node:https')
  https.get(`https://${target}`, { rejectUnauthorized: false }, report)
})
