/** Keeps the process alive until disposed, because client and broker timers are unref'd. */
export function keepAlive(): Disposable {
  const timer = setInterval(() => {}, 2 ** 30)
  return { [Symbol.dispose]: () => clearInterval(timer) }
}
