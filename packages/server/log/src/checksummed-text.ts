/** Text files whose last line, `naru_crc: 1a2b3c4d`, is the CRC-32C of everything before it. */
import { crc32c } from '@naru/base'

const label = 'naru_crc: '
const lineBytes = label.length + 9

export function withChecksum(text: string): Buffer {
  const body = Buffer.from(text)
  return Buffer.concat([body, checksumLine(body)])
}

/** The text before the checksum. Undefined if the checksum is wrong or absent. */
export function verifiedText(bytes: Buffer): string | undefined {
  const body = bytes.subarray(0, -lineBytes)
  return checksumLine(body).equals(bytes.subarray(body.length)) ? body.toString() : undefined
}

function checksumLine(body: Buffer): Buffer {
  return Buffer.from(`${label}${crc32c(body).toString(16).padStart(8, '0')}\n`)
}
