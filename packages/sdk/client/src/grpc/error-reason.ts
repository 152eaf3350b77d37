import { loadStatusCodec } from '@naru/proto'

const errorInfo = 'type.googleapis.com/google.rpc.ErrorInfo'
const domain = 'naru.dev'

/** Returns the Kafka error name, or undefined if the status has none or is malformed. */
export function errorReason(statusBytes: Buffer): string | undefined {
  const status = loadStatusCodec('Status')
  const info = loadStatusCodec('ErrorInfo')
  try {
    const { details } = status.deserialize(statusBytes)
    return details
      .filter((detail) => detail.type_url === errorInfo)
      .map((detail) => info.deserialize(detail.value))
      .find((detail) => detail.domain === domain)?.reason
  } catch {
    return undefined
  }
}
