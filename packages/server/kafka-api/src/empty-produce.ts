import { RequestLimitError, type Route } from '@naru/network'
import type { apis, RequestOf } from '@naru/protocol'

/**
 * Fails a Produce request without topics, which Kafka acknowledges. After kafkajs has confused two
 * broker ids, it sends such requests in place of its records, and takes any response for their
 * acknowledgement. The response has no field for an error, so the connection closes.
 *
 * Must wrap the authorization, which removes the denied topics from a request.
 */
export function withEmptyProduceCheck(name: keyof typeof apis, route: Route): Route {
  if (name !== 'produce') return route
  return {
    ...route,
    handle(request, context) {
      if ((request as RequestOf<typeof apis.produce>).topicData.length === 0) {
        throw new RequestLimitError(
          'A Produce request must have >= 1 topic, got 0. Restart the client if this repeats.',
        )
      }
      return route.handle(request, context)
    },
  }
}
