/** By default, a broker creates 50 partitions for each of these topics, which takes seconds. */
export const smallInternalTopics = {
  'offsets.topic.num.partitions': '3',
  'share.coordinator.state.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
}

/** `smallInternalTopics` as `key=value`. */
export const smallInternalTopicSettings = Object.entries(smallInternalTopics).map((entry) =>
  entry.join('='),
)
