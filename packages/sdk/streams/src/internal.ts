/** For Naru's own packages. Not part of the public API: any release may change it. */

export { checkedOrder } from './dsl/checked-order.ts'
export { defaultGraceMs } from './dsl/options.ts'
export { combinedInPanes } from './dsl/panes.ts'
export {
  inTimeOrder,
  type OrderedSupplier,
  processWithTimers,
  retime,
  sortedByTime,
  type TimerContext,
  type TimerProcessor,
  type TimerSupplier,
} from './dsl/timers.ts'
export { PartialAggregate } from './dsl/window-aggregators.ts'
export { StepError } from './errors.ts'
export { fence, findUndrained, repartitionsApartFrom } from './runtime/handover.ts'
export { type TextFormat, textSerde } from './state/codec.ts'
