import type { RecordPosition } from '../errors.ts'
import type { StreamsConfig } from './config.ts'

const intervalMs = 10_000

/** Makes the callbacks for late and dropped records also log them. */
export function withRecordLogs(config: StreamsConfig): StreamsConfig {
  return {
    ...config,
    onLateRecord: logging(config, 'streams-late-record', config.onLateRecord),
    onDroppedRecord: logging(config, 'streams-dropped-record', config.onDroppedRecord),
  }
}

/** Logs at most once per interval, with a running count. */
function logging<R extends RecordPosition>(
  { clock, logger, applicationId }: StreamsConfig,
  event: string,
  callback: ((record: R) => void) | undefined,
) {
  let count = 0
  let loggedAt = -Infinity
  return (record: R): void => {
    count++
    if (clock.monotonic() >= loggedAt + intervalMs) {
      loggedAt = clock.monotonic()
      const { offset, ...details }: RecordPosition = record
      logger.warn(event, { applicationId, ...details, offset: String(offset), count })
    }
    callback?.(record)
  }
}
