import { type KafkaError, kafkaErrors } from './errors.ts'
import { type NaruErrorEntry, naruErrors } from './naru-errors.ts'

/** Renders `docs/reference/ERRORS.md`. */
export function errorsPage(): string {
  const kafka = Object.values<KafkaError>(kafkaErrors)
    .sort((a, b) => a.code - b.code)
    .map((e) => `| ${e.code} | ${e.name} | ${e.retriable ? 'yes' : 'no'} | ${e.message} |`)
  const naru = Object.values<NaruErrorEntry>(naruErrors)
    .sort((a, b) => (a.code < b.code ? -1 : 1))
    .map((e) => `| ${e.code} | ${e.name} | ${e.meaning} | ${e.remedy} |`)
  return [
    '# Errors',
    '',
    'Generated from `packages/common/model/src/errors.ts` and `packages/common/model/src/naru-errors.ts` by `npm run docs`.',
    'Look up an error with `naru errors CODE`.',
    '',
    '## Naru errors',
    '',
    'Errors that the broker, client and CLI report outside the Kafka protocol.',
    '',
    '| Code | Name | Meaning | What to do |',
    '| --- | --- | --- | --- |',
    ...naru,
    '',
    '## Kafka protocol errors',
    '',
    'The CLI reports these as `KAFKA-<code>`.',
    '',
    '| Code | Name | Retriable | Meaning |',
    '| --- | --- | --- | --- |',
    ...kafka,
    '',
  ].join('\n')
}
