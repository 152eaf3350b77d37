import { executableOf } from '@naru/launcher'

/** Path of the `naru` script, which runs the brokers and services under test. */
export const executable = executableOf('@naru/cli', import.meta.url)
