import { type Format, formats } from '../formats.ts'

export const genericType = 'application/vnd.kafka.v2+json'
export const embeddedTypes = formats.map(mediaTypeOf)

export function mediaTypeOf(format: Format): string {
  return `application/vnd.kafka.${format}.v2+json`
}

/** The embedded formats that a Content-Type or Accept header names. */
export function formatsIn(header = ''): Format[] {
  return formats.filter((format) => header.toLowerCase().includes(mediaTypeOf(format)))
}
