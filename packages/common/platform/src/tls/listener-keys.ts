import { X509Certificate } from 'node:crypto'
import { SerialQueue } from '@naru/async'
import type { CertificateSubject } from '@naru/base'
import {
  type CertificateExpiry,
  expiriesOf,
  findKeyProblems,
  type KeyProblems,
  type KeyPurpose,
  type ProblemKind,
  presumedKinds,
} from './certificate-checks.ts'
import type { WatchedKeys } from './client-keys.ts'
import {
  type KeyMaterial,
  keyMaterialVersion,
  readKeyMaterial,
  type SettingLookup,
} from './key-material.ts'
import { KeyWarnings, type KeyWarningsOptions } from './key-warnings.ts'
import { subjectOf } from './subject.ts'

export interface ListenerKeysOptions extends KeyWarningsOptions {
  /** Read at each reload, so the values may change. */
  readonly settings: SettingLookup
  readonly purpose: KeyPurpose
  /** Puts reloaded keys to use. Throws to reject them. */
  readonly apply: (material: KeyMaterial) => void
}

/**
 * Reloads the TLS keys of a listener when their files change, after checking the new ones, the
 * *candidate*. Open connections keep working with a bad certificate, so without the checks it would
 * first be noticed when a restart or a network fault makes everyone reconnect.
 *
 * The first keys are used whatever their problems, because there are no others. Later ones replace
 * them only if they bring no new kind of problem.
 */
export class ListenerKeys implements WatchedKeys {
  readonly listener: string
  readonly #options: ListenerKeysOptions
  readonly #warnings: KeyWarnings
  readonly #queue = new SerialQueue()
  #material: KeyMaterial
  #expiries: readonly CertificateExpiry[]
  #version: string
  /** The content of the files while it differs from the loaded keys. */
  #candidate: KeyMaterial | Error | undefined
  #rejection: string | undefined
  /**
   * Some problems exist only if the other brokers are configured like this one (`presumedKinds`).
   * If all keys loaded so far have had such a problem, it is taken to be intended, and ignored.
   */
  #tolerated: readonly ProblemKind[] = presumedKinds
  #isChecked = false

  /** @throws KeyMaterialError */
  constructor(options: ListenerKeysOptions) {
    this.listener = options.listener
    this.#options = options
    this.#warnings = new KeyWarnings(options)
    this.#version = keyMaterialVersion(options.settings)
    this.#material = readKeyMaterial(options.settings)
    this.#expiries = expiriesOf(this.#material)
    this.#logLoaded()
  }

  get material(): KeyMaterial {
    return this.#material
  }

  get expiries(): readonly CertificateExpiry[] {
    return this.#expiries
  }

  /** Loads changed files if they are usable, and warns of what needs attention. Never rejects. */
  reload(): Promise<void> {
    return this.#queue.run(async () => {
      if (!this.#isChecked) await this.#checkFirstKeys()
      this.#readChanges()
      this.#rejection = this.#candidate && (await this.#tryCandidate(this.#candidate))
      if (this.#rejection)
        this.#warnings.warn('certificate-not-reloaded', { reason: this.#rejection })
      this.#warnings.warnOfExpiries(this.#expiries)
    })
  }

  /** Why the current files were rejected, if they were. A restart would load them regardless. */
  async checkFiles(): Promise<string | undefined> {
    await this.reload()
    return this.#rejection
  }

  /** Why new connections fail with the loaded keys, if they do. */
  async checkLoaded(): Promise<string | undefined> {
    return firstExcept(await this.#problemsOf(this.#material), this.#tolerated)
  }

  #problemsOf(material: KeyMaterial): Promise<KeyProblems> {
    return findKeyProblems(material, this.#purpose, this.#options.clock.now())
  }

  /** A peer also accepts the subject of its own certificate, which is presumably the loaded one. */
  get #purpose(): KeyPurpose {
    const { purpose } = this.#options
    const { peers } = purpose
    const { cert } = this.#material
    if (peers?.acceptsSubject === undefined || cert === undefined) return purpose
    const loaded = subjectOf(new X509Certificate(cert)).name
    const acceptsSubject = (subject: CertificateSubject) =>
      subject.name === loaded || peers.acceptsSubject?.(subject) === true
    return { ...purpose, peers: { ...peers, acceptsSubject } }
  }

  async #checkFirstKeys(): Promise<void> {
    this.#isChecked = true
    const problems = await this.#problemsOf(this.#material)
    // OpenSSL reports one error per chain, so an expiry may hide that the chain is not trusted.
    this.#tolerated = presumedKinds.filter((kind) => problems.has(kind) || problems.has('validity'))
    const reason = firstExcept(problems, this.#tolerated)
    if (reason !== undefined) this.#warnings.warn('certificate-unusable', { reason })
  }

  #readChanges(): void {
    const { settings } = this.#options
    const version = keyMaterialVersion(settings)
    // After a failed system call, as for a lack of descriptors, unchanged files are read again.
    const isUnread = this.#candidate instanceof Error && Object(this.#candidate.cause).syscall
    if (version === this.#version && !isUnread) return
    this.#version = version
    try {
      this.#candidate = readKeyMaterial(settings)
    } catch (error) {
      this.#candidate = error as Error
    }
  }

  /**
   * Puts the candidate to use, or resolves with the reason for rejecting it. Each reload tries
   * again, because a certificate that is not valid yet may become so.
   */
  async #tryCandidate(candidate: KeyMaterial | Error): Promise<string | undefined> {
    if (candidate instanceof Error) return candidate.message
    const problems = await this.#problemsOf(candidate)
    if (problems.size > 0) {
      const loaded = await this.#problemsOf(this.#material)
      const reason = firstExcept(problems, [...this.#tolerated, ...loaded.keys()])
      if (reason !== undefined) return reason
    }
    try {
      const expiries = expiriesOf(candidate)
      this.#options.apply(candidate)
      this.#expiries = expiries
    } catch (error) {
      return (error as Error).message
    }
    this.#material = candidate
    this.#candidate = undefined
    this.#tolerated = this.#tolerated.filter((kind) => problems.has(kind))
    this.#logLoaded()
    return undefined
  }

  #logLoaded(): void {
    const { listener, logger } = this.#options
    const { cert } = this.#material
    if (cert === undefined) return
    const leaf = new X509Certificate(cert)
    const expires = new Date(leaf.validTo).toISOString()
    logger.info('certificate-loaded', { listener, subject: subjectOf(leaf).name, expires })
  }
}

function firstExcept(problems: KeyProblems, kinds: readonly ProblemKind[]): string | undefined {
  return problems.entries().find(([kind]) => !kinds.includes(kind))?.[1]
}
