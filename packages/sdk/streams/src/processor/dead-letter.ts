import type { ProcessingError } from '../errors.ts'
import type { InputRecord, OutputRecord } from './ports.ts'

const maxHeaderLength = 8192

/** The failed record, unchanged, with the headers of KIP-1034. */
export function deadLetterOf(
  topic: string,
  record: Omit<InputRecord, 'offset'>,
  error: ProcessingError,
  now: number,
): OutputRecord {
  const cause = error.cause instanceof Error ? error.cause : error
  const details = {
    exception: cause.name,
    message: cause.message,
    stacktrace: cause.stack,
    topic: error.topic,
    partition: error.partition,
    offset: error.offset,
  }
  const headers = Object.entries(details).map(([name, value]) => ({
    key: `__streams.errors.${name}`,
    value: Buffer.from(String(value).slice(0, maxHeaderLength)),
  }))
  return {
    topic,
    partition: undefined,
    key: record.key,
    value: record.value,
    timestamp: record.timestamp < 0 ? now : Number(record.timestamp),
    headers: [...record.headers, ...headers],
  }
}
