/** Serves the page and its files from the cache when the network fails. lib/device.ts fills the cache. */
self.addEventListener('activate', (event) => event.waitUntil(self.clients.claim()))

self.addEventListener('fetch', (event) => {
  const { request } = event
  if (request.method !== 'GET') return
  const cached = async () => (await caches.match(request.mode === 'navigate' ? '/' : request)) ?? Response.error()
  event.respondWith(fetch(request).catch(cached))
})
