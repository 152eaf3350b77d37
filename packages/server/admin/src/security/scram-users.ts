/** Manages the SCRAM credentials in the metadata log (KIP-554). */
import type { Cryptography } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { type StoredScramCredential, scramCredentialKey } from '@naru/metadata'
import { errorOf, isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import {
  type ScramParameters,
  scramCredential,
  scramIterations,
  scramMechanismOf,
  scramMechanisms,
} from '@naru/sasl'

/** Deletes the credential unless it has a `saltedPassword`. */
export type CredentialChange =
  | { readonly mechanism: number; readonly saltedPassword?: undefined }
  | ({ readonly mechanism: number; readonly saltedPassword: Buffer } & ScramParameters)

const maxNameLength = 1_024
const maxSaltBytes = 256
const unacceptable = (message: string) => kafkaErrors.UNACCEPTABLE_CREDENTIAL.withMessage(message)

export class ScramUserAdmin {
  readonly #metadata: MetadataRuntime
  readonly #cryptography: Cryptography

  constructor(metadata: MetadataRuntime, cryptography: Cryptography) {
    this.#metadata = metadata
    this.#cryptography = cryptography
  }

  names(): Set<string> {
    return new Set(this.#metadata.image.scramCredentials.values().map(({ name }) => name))
  }

  /** Empty for an unknown user. */
  describe(name: string): { mechanism: number; iterations: number }[] {
    return Object.values(scramMechanisms).flatMap(({ code: mechanism }) => {
      const found = this.#metadata.image.scramCredentials.get(scramCredentialKey(name, mechanism))
      return found === undefined ? [] : [{ mechanism, iterations: found.iterations }]
    })
  }

  /** Applies all changes of the user or none. */
  async alter(name: string, changes: readonly CredentialChange[]): Promise<KafkaError | undefined> {
    if (name === '' || name.length > maxNameLength) {
      return unacceptable(`Username must have 1 to ${maxNameLength} characters, got ${name.length}`)
    }
    if (new Set(changes.map(({ mechanism }) => mechanism)).size < changes.length) {
      const message = `A credential of user ${name} is altered more than once`
      return kafkaErrors.DUPLICATE_RESOURCE.withMessage(message)
    }
    const deletions: { name: string; mechanism: number }[] = []
    const upsertions: StoredScramCredential[] = []
    for (const change of changes) {
      const credential = this.#toCredential(name, change)
      if (isError(credential)) return credential
      if (credential === undefined) deletions.push({ name, mechanism: change.mechanism })
      else upsertions.push(credential)
    }
    const command = { type: 'alterScramCredentials', deletions, upsertions } as const
    return errorOf(await this.#metadata.submit(command))
  }

  #toCredential(name: string, change: CredentialChange): Result<StoredScramCredential | undefined> {
    const mechanism = scramMechanismOf(change.mechanism)
    if (mechanism === undefined) {
      const message = `SCRAM mechanism must be 1 or 2, got ${change.mechanism}`
      return kafkaErrors.UNSUPPORTED_SASL_MECHANISM.withMessage(message)
    }
    if (change.saltedPassword === undefined) return undefined
    const { iterations, salt, saltedPassword } = change
    const { min, max } = scramIterations
    const { keyBytes } = scramMechanisms[mechanism]
    if (iterations < min || iterations > max) {
      return unacceptable(`Iterations must be between ${min} and ${max}, got ${iterations}`)
    }
    if (salt.length === 0 || salt.length > maxSaltBytes) {
      return unacceptable(`Salt must have 1 to ${maxSaltBytes} bytes, got ${salt.length}`)
    }
    if (saltedPassword.length !== keyBytes) {
      return unacceptable(
        `Salted password must have ${keyBytes} bytes, got ${saltedPassword.length}`,
      )
    }
    const options = { mechanism, cryptography: this.#cryptography }
    return {
      name,
      mechanism: change.mechanism,
      ...scramCredential(options, saltedPassword, change),
    }
  }
}
