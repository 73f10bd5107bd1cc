// An OAuth provider with one client: node provider.js PORT ID SECRET AUDIENCE SECONDS.
// POST /rotate makes it sign with a new key, and publish that beside the old ones.
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import Provider from 'oidc-provider';

const [port, id, secret, audience, seconds] = process.argv.slice(2);
const keys = [];

function withNewKey() {
  const kid = randomUUID();
  keys.push({ ...generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' }), kid });
  return new Provider(`http://127.0.0.1:${port}`, {
    jwks: { keys: structuredClone(keys) },
    clients: [
      { client_id: id, client_secret: secret, grant_types: ['client_credentials'], redirect_uris: [], response_types: [] },
    ],
    ttl: { ClientCredentials: Number(seconds) },
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      resourceIndicators: {
        enabled: true,
        defaultResource: () => `urn:${audience}`,
        getResourceServerInfo: () => ({ audience, scope: '', accessTokenFormat: 'jwt', jwt: { sign: { alg: 'RS256', kid } } }),
      },
    },
  }).callback();
}

let serve = withNewKey();
createServer((request, response) => {
  if (request.method === 'POST' && request.url === '/rotate') {
    serve = withNewKey();
    response.end();
  } else {
    serve(request, response);
  }
}).listen(Number(port), '127.0.0.1');
