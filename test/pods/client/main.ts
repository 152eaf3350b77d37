// Usage: node main.ts write BOOTSTRAP TOPIC PARTITIONS FIRST | read BOOTSTRAP TOPIC
//        | certificates ADDRESS... | grpc ADDRESS
// Runs in the client pod, with the packages of the image. It only reports: the test keeps the
// acknowledgements, and compares.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect as connectHttp2 } from 'node:http2'
import { text } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import { connect } from '@naru/client'

const writeIntervalMs = 200
const security = JSON.parse(readFileSync('/etc/client/security.json', 'utf8'))

/** Prints a `NumberedRecord` for each acknowledgement, until stdin ends. */
async function write(bootstrap = '', topic = '', partitions = '', first = ''): Promise<void> {
  process.stdin.on('end', () => process.exit()).resume()
  // No scenario lasts this long, so a write never has a reason to fail.
  const client = await connect(bootstrap, { ...security, retryTimeoutMs: 1_800_000 })
  const producer = client.producer({ allowAutoTopicCreation: false })
  const writeTo = async (partition: number) => {
    for (let sequence = Number(first); ; sequence++) {
      const { offset } = await producer.send({ topic, partition, value: String(sequence) })
      console.log(JSON.stringify({ partition, offset: Number(offset), sequence }))
      await setTimeout(writeIntervalMs - (Date.now() % writeIntervalMs))
    }
  }
  await Promise.all(Array.from({ length: Number(partitions) }, (_, index) => writeTo(index)))
}

/** Prints a `NumberedRecord` for each stored record. */
async function read(bootstrap = '', topic = ''): Promise<void> {
  await using client = await connect(bootstrap, { ...security, retryTimeoutMs: 120_000 })
  const records = client.consume(topic, { from: 'earliest', untilEnd: true })
  const lines = await Array.fromAsync(records, ({ partition, offset, value }) =>
    JSON.stringify({ partition, offset: Number(offset), sequence: Number(value) }),
  )
  // Each write would travel through the kubelet and the API server on its own.
  console.log(lines.join('\n'))
}

/** Prints the serial number of the certificate that each listener presents. */
async function certificates(...addresses: string[]): Promise<void> {
  for (const address of addresses) {
    const [host, port] = address.split(':')
    const options = { ca: security.ssl.ca, ALPNProtocols: ['h2', 'http/1.1'] }
    const socket = connectTls(Number(port), host, options)
    await once(socket, 'secureConnect')
    console.log(socket.getPeerCertificate().serialNumber)
    socket.destroy()
  }
}

/** Prints the addresses in the response to a gRPC call of GetCluster. */
async function grpc(address = ''): Promise<void> {
  const { username, password } = security.sasl
  const session = connectHttp2(`https://${address}`, { ca: security.ssl.ca })
  const call = session.request({
    ':method': 'POST',
    ':path': '/naru.v1.MetadataService/GetCluster',
    'content-type': 'application/grpc',
    authorization: `Basic ${btoa(`${username}:${password}`)}`,
  })
  const response = await text(call.end(Buffer.alloc(5)))
  console.log(response.match(/[\w.-]+:\d+/g)?.join('\n') ?? '')
  session.close()
}

const [command = '', ...args] = process.argv.slice(2)
await new Map(Object.entries({ write, read, certificates, grpc })).get(command)?.(...args)
