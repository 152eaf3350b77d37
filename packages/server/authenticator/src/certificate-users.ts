import type { CertificateSubject, Logger } from '@naru/base'
import type { Result } from '@naru/model'
import { authenticationFailed } from '@naru/sasl'
import type { NameMapper } from './mapping-rules.ts'

/** `denied` if a DENY ACL names the user, `named` if any other ACL, quota or config does. */
export type UserReference = 'named' | 'denied' | undefined

export interface CertificateUsersOptions {
  readonly mapSubject: NameMapper
  readonly referenceTo: (user: string) => UserReference
  readonly logger: Logger
}

/**
 * Derives the user of a client certificate from its subject, as Kafka does. Earlier versions of
 * Naru spelled some subjects differently. A certificate keeps that *legacy name* for as long as the
 * cluster refers to it, because the ACLs of that name would otherwise stop matching unnoticed.
 */
export class CertificateUsers {
  readonly #options: CertificateUsersOptions
  readonly #reported = new Set<string>()

  constructor(options: CertificateUsersOptions) {
    this.#options = options
  }

  nameOf(subject: CertificateSubject): Result<string> {
    const { mapSubject, referenceTo, logger } = this.#options
    const name = mapSubject(subject.name)
    const legacy = subject.legacyName === subject.name ? name : mapSubject(subject.legacyName)
    if (!legacy || legacy === name || referenceTo(legacy) === undefined) {
      return name || authenticationFailed(`no principal mapping rule matches "${subject.name}"`)
    }
    if (name && referenceTo(name) === 'denied') {
      return authenticationFailed(
        `User:${name} has a DENY ACL, which cannot apply while its legacy name User:${legacy} is in use`,
      )
    }
    if (!this.#reported.has(legacy)) {
      this.#reported.add(legacy)
      logger.warn('legacy-principal', { user: legacy, replacement: name, subject: subject.name })
    }
    return legacy
  }
}
