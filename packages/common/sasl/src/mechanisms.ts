import { type KafkaError, kafkaErrors } from '@naru/model'

/** `code` identifies the mechanism in Kafka's admin APIs and metadata (KIP-554). */
export const scramMechanisms = {
  'SCRAM-SHA-256': { code: 1, algorithm: 'sha256', keyBytes: 32 },
  'SCRAM-SHA-512': { code: 2, algorithm: 'sha512', keyBytes: 64 },
} as const

export type ScramMechanism = keyof typeof scramMechanisms

export const scramMechanismNames = Object.keys(scramMechanisms) as readonly ScramMechanism[]

export type SaslMechanism = 'PLAIN' | ScramMechanism | 'OAUTHBEARER'

export const saslMechanisms: readonly SaslMechanism[] = [
  'PLAIN',
  ...scramMechanismNames,
  'OAUTHBEARER',
]

export function isScram(mechanism: string): mechanism is ScramMechanism {
  return Object.hasOwn(scramMechanisms, mechanism)
}

export function scramMechanismOf(code: number): ScramMechanism | undefined {
  return scramMechanismNames.find((name) => scramMechanisms[name].code === code)
}

export function authenticationFailed(reason: string): KafkaError {
  return kafkaErrors.SASL_AUTHENTICATION_FAILED.withMessage(`Authentication failed: ${reason}`)
}

/** Does not reveal whether the user exists. */
export const invalidCredentials = authenticationFailed('invalid username or password')
export const impersonation = authenticationFailed(
  'the authorization id must be empty or equal to the authenticated name',
)
