/**
 * Global setup: downloads Kafka's tools once, because concurrent Maven runs corrupt their shared
 * local repository.
 */
import { hasJavaTools } from './java-tools.ts'

export function setup(): void {
  hasJavaTools()
}
