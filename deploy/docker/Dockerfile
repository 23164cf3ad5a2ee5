# Checked with hadolint, and its npm steps and commands were run by hand. No image was built. See ../README.md.
FROM node:26-slim AS build
WORKDIR /source
COPY . .
RUN npm ci --no-audit --no-fund && npm pack --pack-destination /tmp

FROM node:26-slim
RUN --mount=from=build,source=/tmp,target=/package \
    npm install --global --ignore-scripts --no-audit --no-fund /package/latticedb-*.tgz \
    && npm cache clean --force \
    && install -d /etc/lattice \
    && install -d -o 1000 -g 1000 -m 0700 /var/lib/lattice /var/backups/lattice /etc/lattice/certs /etc/lattice/node
COPY --chmod=0644 deploy/docker/node.json /etc/lattice/node.json
COPY --chmod=0755 deploy/docker/lattice-member deploy/lattice-setup /usr/local/bin/
USER 1000:1000
VOLUME /var/lib/lattice
EXPOSE 7432 7400 7480
HEALTHCHECK --interval=10s --timeout=10s --start-period=5m CMD ["lattice", "status"]
CMD ["lattice", "start", "--config", "/etc/lattice/node.json"]
