import { kafkaErrors } from '@naru/model'
import { systemCryptography as cryptography } from '@naru/platform'
import { apis, type RequestOf } from '@naru/protocol'
import {
  type ScramMechanism,
  saltBytes,
  saltPassword,
  scramIterations,
  scramMechanismNames,
  scramMechanismOf,
  scramMechanisms,
} from '@naru/sasl'
import type { Cluster } from '../cluster.ts'
import { brokerError, checkErrorCode, NaruError } from '../errors.ts'
import { checkArguments, checkOptions, checkValue, invalidValue, is } from '../validation.ts'

/** A user, with the mechanisms for which it has a password. */
export interface UserView {
  readonly name: string
  readonly credentials: readonly { mechanism: ScramMechanism; iterations: number }[]
}

/** Selects the SCRAM credentials that are derived from a password. */
export interface PasswordOptions {
  /** Default: both. The user's credential for another mechanism stays as it is. */
  readonly mechanisms?: readonly ScramMechanism[] | undefined
  /** The PBKDF2 iteration count, from 4,096, the default, to 16,384. */
  readonly iterations?: number | undefined
}

/**
 * Manages SCRAM users (KIP-554). Passwords are salted here and never sent.
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * await client.admin.users.setPassword('ada', 'secret', { mechanisms: ['SCRAM-SHA-512'] })
 * ```
 */
export class UserAdmin {
  readonly #cluster: Cluster

  /** @internal */
  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Lists the users that have a SCRAM credential, sorted by name. */
  async list(): Promise<UserView[]> {
    checkArguments('list', arguments)
    // Null also means all users, but Apache Kafka 4.4 sends no response when it denies that.
    return (await this.#describe([])).sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  /** Describes a user's credentials. Resolves with undefined if the user does not exist. */
  async find(name: string): Promise<UserView | undefined> {
    checkArguments('find', arguments, { name: is.string })
    return (await this.#describe([{ name }]))[0]
  }

  /**
   * Sets the password of a user, and creates the user if necessary. Each mechanism takes one
   * request, so a failure can leave only some changed. Rejects with NARU_INVALID for an empty
   * password or an invalid option.
   */
  async setPassword(name: string, password: string, options: PasswordOptions = {}): Promise<void> {
    checkArguments('setPassword', arguments, {
      name: is.string,
      password: is.secret(is.string),
      options: is.options,
    })
    const rules = { mechanisms: is.arrayOf(is.string), iterations: is.number(0) }
    const { mechanisms = scramMechanismNames, iterations = scramIterations.min } = checkOptions(
      'setPassword',
      options,
      rules,
    )
    const { min, max } = scramIterations
    if (password === '') throw new NaruError('NARU_INVALID', 'password must not be empty')
    if (!Number.isInteger(iterations) || iterations < min || iterations > max) {
      throw invalidValue('iterations', `between ${min} and ${max}`, iterations)
    }
    for (const mechanism of mechanisms)
      checkValue('mechanism', mechanism, is.oneOf(...scramMechanismNames))
    const upsertions = await Promise.all(
      this.#ownLast(name, mechanisms).map(async (mechanism) => {
        const parameters = { salt: this.#cluster.random.bytes(saltBytes), iterations }
        const saltedPassword = await saltPassword({ mechanism, cryptography }, password, parameters)
        return { name, mechanism: scramMechanisms[mechanism].code, saltedPassword, ...parameters }
      }),
    )
    const requests = upsertions.map((entry) => ({ deletions: [], upsertions: [entry] }))
    await this.#alter(requests, `set the password of user ${name}`)
  }

  /**
   * Deletes the credentials of a user for `mechanisms`, by default all. Its ACLs remain. Naru's
   * brokers close its connections. Rejects with RESOURCE_NOT_FOUND if the user does not exist.
   */
  async delete(name: string, options: Pick<PasswordOptions, 'mechanisms'> = {}): Promise<void> {
    checkArguments('delete', arguments, { name: is.string, options: is.options })
    const { mechanisms = scramMechanismNames } = checkOptions('delete', options, {
      mechanisms: is.arrayOf(is.oneOf(...scramMechanismNames)),
    })
    const operation = `delete user ${name}`
    const user = await this.find(name)
    if (user === undefined) {
      const message = `user ${name} does not exist`
      throw brokerError(kafkaErrors.RESOURCE_NOT_FOUND, operation, { message })
    }
    const requests = this.#ownLast(
      name,
      user.credentials.map(({ mechanism }) => mechanism).filter((it) => mechanisms.includes(it)),
    ).map((mechanism) => ({
      deletions: [{ name, mechanism: scramMechanisms[mechanism].code }],
      upsertions: [],
    }))
    await this.#alter(requests, operation)
  }

  /**
   * A broker closes the connections of a changed credential, so a client that changes its own user
   * must change last the one that it has logged in with. Cleartext is verified against SHA-256.
   */
  #ownLast(name: string, mechanisms: readonly ScramMechanism[]): readonly ScramMechanism[] {
    const { security, isTunneled } = this.#cluster
    if (security?.sasl?.username !== name) return mechanisms
    const usesSha512 = security.sasl.mechanism === 'SCRAM-SHA-512' && !isTunneled
    const own = usesSha512 ? 'SCRAM-SHA-512' : 'SCRAM-SHA-256'
    return mechanisms.toSorted((a, b) => Number(a === own) - Number(b === own))
  }

  async #describe(users: { name: string }[]): Promise<UserView[]> {
    const api = apis.describeUserScramCredentials
    const response = await this.#cluster.sendToAnyBroker(api, { users })
    const results = response.results.filter(
      ({ errorCode }) => errorCode !== kafkaErrors.RESOURCE_NOT_FOUND.code,
    )
    for (const { errorCode, errorMessage: message } of [response, ...results]) {
      checkErrorCode(errorCode, 'describe users', { message })
    }
    return results.map(({ user: name, credentialInfos }) => ({
      name,
      credentials: credentialInfos.flatMap(({ mechanism: code, iterations }) => {
        const mechanism = scramMechanismOf(code)
        return mechanism === undefined ? [] : [{ mechanism, iterations }]
      }),
    }))
  }

  /** Kafka accepts only one change of a user per request. */
  async #alter(
    requests: readonly RequestOf<typeof apis.alterUserScramCredentials>[],
    operation: string,
  ): Promise<void> {
    for (const request of requests) {
      const { results } = await this.#cluster.sendToAnyBroker(
        apis.alterUserScramCredentials,
        request,
      )
      checkErrorCode(results[0]?.errorCode ?? -1, operation, { message: results[0]?.errorMessage })
    }
  }
}
