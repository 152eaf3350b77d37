import type { X509Certificate } from 'node:crypto'

/** The subject in the form that Kafka uses as a principal name (RFC 2253): `CN=alice,O=Example`. */
export function subjectOf({ subject }: X509Certificate): string {
  // Node escapes as RFC 2253 does, but lists the most general name first. It may omit the subject.
  return (subject ?? '').split('\n').reverse().join(',').replaceAll(' + ', '+')
}
