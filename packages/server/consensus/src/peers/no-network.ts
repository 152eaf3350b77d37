import { type Clock, type MessageNetwork, TransportError } from '@naru/base'

/** A network without other brokers, for a quorum of one. */
export function noNetwork(clock: Clock): MessageNetwork {
  return {
    listen: () =>
      Promise.reject(new TransportError('EOPNOTSUPP', 'This broker has no internal listener')),
    open: () => ({
      handle: ({ close }) => clock.setImmediate(() => close('lost')),
      send: () => true,
      end() {},
      reset() {},
    }),
  }
}
