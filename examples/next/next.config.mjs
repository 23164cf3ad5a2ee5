/** @type {import('next').NextConfig} */
export default {
  serverExternalPackages: ['latticedb'],
  // This folder has its own dependencies, apart from those of the repository around it.
  turbopack: { root: import.meta.dirname },
}
