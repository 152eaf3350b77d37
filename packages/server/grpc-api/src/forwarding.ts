/** What a broker supplies so that calls can be forwarded to partition leaders and coordinators. */
import type { SaslOptions } from '@naru/client'

export type { LocalAppend } from '@naru/client/internal'

/** The broker's own login on other brokers. */
export type ForwardingLogin = SaslOptions

/**
 * Loads a parser of Kafka's `sasl.*` client properties, which throws if they are incomplete. Like
 * the rest of this API, it is loaded only by brokers that need it.
 */
export async function loadLoginParser(): Promise<
  (properties: Readonly<Record<string, string>>) => ForwardingLogin | undefined
> {
  const { securityOptions } = await import('@naru/client')
  return (properties) =>
    securityOptions({ 'security.protocol': 'SASL_PLAINTEXT', ...properties }).sasl
}
