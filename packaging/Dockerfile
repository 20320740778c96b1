# The image of DistDb; see docs/containers.md. In a clone: docker build -f packaging/Dockerfile -t distdb .

# Has Node.js for the web console, a C compiler, and the same C library as the image below.
FROM node:26-bookworm AS build
ENV PATH=$PATH:/usr/share/dotnet DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1
RUN command -v dotnet || { curl -fsSLO https://dot.net/v1/dotnet-install.sh \
  && bash dotnet-install.sh --channel 11.0 --install-dir /usr/share/dotnet; }
COPY . /source
RUN install "$(/source/packaging/native.sh)" /distdb

FROM debian:12-slim
RUN apt-get update \
  && apt-get install -y --no-install-recommends ca-certificates libssl3 \
  && rm -rf /var/lib/apt/lists/* \
  && groupadd --gid 999 distdb \
  && useradd --system --uid 999 --gid 999 --home-dir /var/lib/distdb --create-home distdb
COPY --from=build /distdb /usr/bin/distdb
USER 999:999
WORKDIR /var/lib/distdb
ENV DISTDB_HOST=0.0.0.0 DISTDB_PORT=8080 DISTDB_DATA=/var/lib/distdb DISTDB_LOG_FORMAT=json
VOLUME /var/lib/distdb
EXPOSE 8080
HEALTHCHECK --interval=5s --timeout=5s --start-period=1m CMD distdb health --base-port "$DISTDB_PORT" || exit 1
ENTRYPOINT ["distdb"]
CMD ["master", "0"]
