export { live as POST } from '@/lib/live'
