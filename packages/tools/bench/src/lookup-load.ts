import { connect } from 'node:net'

/**
 * Repeats a GET request, one at a time on each connection, and returns the number of responses.
 * It uses raw sockets, because an HTTP client would cost more than the server under test.
 */
export async function repeatLookup(
  url: URL,
  body: string,
  options: { readonly connections: number; readonly duration: number },
): Promise<number> {
  const request = `GET ${url.pathname} HTTP/1.1\r\nHost: ${url.host}\r\n\r\n`
  const deadline = performance.now() + options.duration
  let responses = 0
  const runConnection = () =>
    new Promise((resolve, reject) => {
      const socket = connect(Number(url.port), url.hostname).setEncoding('latin1')
      let received = ''
      socket.on('error', reject).on('close', resolve).write(request)
      socket.on('end', () => reject(new Error(`${url.host} closed the connection`)))
      socket.setTimeout(10_000, () =>
        socket.destroy(new Error(`Unexpected response from ${url}: ${received}`)),
      )
      socket.on('data', (text) => {
        received += text
        if (!received.endsWith(body)) return
        received = ''
        responses++
        if (performance.now() < deadline) socket.write(request)
        else socket.destroy()
      })
    })
  await Promise.all(Array.from({ length: options.connections }, runConnection))
  return responses
}
