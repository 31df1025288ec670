# Build it in the root of the repository: docker build --file deploy/Dockerfile --tag caskade .
# Run it with --volume /dev/shm:/dev/shm. With a new /dev/shm at each start, every crash counts as a power cut.
FROM node:26-trixie-slim AS build
WORKDIR /source
COPY . .
RUN npm run build
RUN for package in packages/mmap packages/engine packages/backup packages/client packages/cluster apps/loadgen apps/server; do \
      node scripts/pnpm.mjs --dir "$package" pack --pack-destination /packed || exit 1; \
    done
WORKDIR /opt/caskade
RUN npm install --prefix . --ignore-scripts --no-audit --no-fund /packed/*.tgz

FROM node:26-trixie-slim
COPY --from=build /opt/caskade /opt/caskade
RUN install --directory --owner node --group node /var/lib/caskade
USER node
ENV PATH=/opt/caskade/node_modules/.bin:$PATH
# With these addresses, the node starts only if it gets a password: CASKADE_PASSWORD or CASKADE_PASSWORD_FILE.
ENV CASKADE_RESP_HOST=0.0.0.0 CASKADE_HTTP_HOST=0.0.0.0 CASKADE_DATA_DIR=/var/lib/caskade/data
VOLUME /var/lib/caskade
EXPOSE 7379 7380 7381 7879 9379 9380 9879
HEALTHCHECK --start-period=60s CMD ["caskade", "status"]
ENTRYPOINT ["caskade"]
CMD ["server"]
