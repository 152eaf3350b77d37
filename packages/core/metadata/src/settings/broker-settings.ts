/** Looks up dynamic broker configs. */
import {
  type BrokerKeyName,
  type DynamicOnlyKeyName,
  dynamicBrokerConfigKey,
  type NodeId,
  resourceTypes,
  topicConfigKey,
} from '@naru/model'
import type { ControllerSettings } from '../controller-settings.ts'
import { configKey, type MetadataImage } from '../image.ts'

/** The effective value: per-broker, else cluster-wide, else the default. */
export function brokerSetting(
  image: MetadataImage,
  nodeId: NodeId,
  name: BrokerKeyName | DynamicOnlyKeyName,
): string {
  return dynamicBrokerSetting(image, nodeId, name) ?? dynamicBrokerConfigKey(name)?.default ?? ''
}

/** The default of a topic key, if it was set dynamically on brokers. */
export function dynamicTopicDefault(
  image: MetadataImage,
  nodeId: NodeId,
  name: string,
): string | undefined {
  const synonym = topicConfigKey(name)?.synonym ?? ''
  if (dynamicBrokerConfigKey(synonym) === undefined) return undefined
  return dynamicBrokerSetting(image, nodeId, synonym)
}

/** The default of a topic key on the controller: dynamic, else static. */
export function topicDefault(
  image: MetadataImage,
  name: string,
  settings: ControllerSettings,
): string {
  return dynamicTopicDefault(image, settings.nodeId, name) ?? settings.configDefault(name)
}

/** The per-broker value, else the cluster-wide one. */
export function dynamicBrokerSetting(
  image: MetadataImage,
  nodeId: NodeId,
  name: string,
): string | undefined {
  const settingOf = (broker: string) =>
    image.configs.get(configKey(resourceTypes.broker, broker))?.get(name)
  return settingOf(String(nodeId)) ?? settingOf('')
}
