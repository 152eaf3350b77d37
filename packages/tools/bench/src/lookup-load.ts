import { connect } from 'node:net'

export interface Lookups {
  readonly path: string
  /** JSON bodies to post in turn. Without them, the method is GET. */
  readonly bodies?: readonly string[]
  /** Every successful response ends with this. */
  readonly responseEnd: string
}

/**
 * Repeats requests, one at a time on each connection, and returns the number of responses.
 * It uses raw sockets, because an HTTP client would cost more than the server under test.
 */
export async function repeatLookup(
  url: URL,
  { path, bodies, responseEnd }: Lookups,
  options: { readonly connections: number; readonly duration: number },
): Promise<number> {
  const head = `${path} HTTP/1.1\r\nHost: ${url.host}\r\n`
  const requests = bodies?.map(
    (body) =>
      `POST ${head}Content-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
  ) ?? [`GET ${head}\r\n`]
  const nextRequest = () => requests[responses % requests.length] as string
  const deadline = performance.now() + options.duration
  let responses = 0
  const runConnection = () =>
    new Promise((resolve, reject) => {
      const socket = connect(Number(url.port), url.hostname).setEncoding('latin1')
      let received = ''
      socket.on('error', reject).on('close', resolve).write(nextRequest())
      socket.on('end', () => reject(new Error(`${url.host} closed the connection`)))
      socket.setTimeout(10_000, () =>
        socket.destroy(new Error(`Unexpected response from ${url}: ${received}`)),
      )
      socket.on('data', (text) => {
        received += text
        if (!received.endsWith(responseEnd)) return
        received = ''
        responses++
        if (performance.now() < deadline) socket.write(nextRequest())
        else socket.destroy()
      })
    })
  await Promise.all(Array.from({ length: options.connections }, runConnection))
  return responses
}
