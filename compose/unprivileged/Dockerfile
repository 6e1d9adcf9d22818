# onceproof with the `local` runtime in one container, which needs no root, no capability and no socket of an engine.
# The context is the top of a checkout:
#
#   docker build --file compose/unprivileged/Dockerfile --tag onceproof .
#
# BASE is any image of Debian with Python 3.11 to 3.13 and its venv module.
#
# mirrors.env and certificates.pem at the top of the context may hold passwords. Only the stages that download get them,
# and the image has no layer of those. Build arguments would stay in its history, and `--secret` needs BuildKit.
ARG BASE=docker.io/library/python:3.13-slim-bookworm

FROM ${BASE} AS packages
COPY compose/unprivileged/with-mirrors.sh mirrors.en[v] certificates.pe[m] /mirrors/
RUN sed --in-place 's/\r$//' /mirrors/with-mirrors.sh && chmod -R a+rx /mirrors && mkdir -p /packages/partial \
 && /mirrors/with-mirrors.sh apt-get update --error-on=any \
 && /mirrors/with-mirrors.sh apt-get install --yes --no-install-recommends --download-only \
    --option Dir::Cache::archives=/packages libnss-unknown procps tini

FROM ${BASE} AS base
COPY --from=packages /packages /packages
# libnss-unknown names a `--user` that /etc/passwd lacks: Spark and PostgreSQL do not start for a user without a name.
# It comes after useradd, for which it would make every id seem taken.
RUN useradd --uid 1000 --create-home --shell /bin/bash onceproof \
 && find /packages -name '*.deb' -exec dpkg --install {} + \
 && rm -rf /packages \
 && install --directory --mode 777 /var/cache/onceproof
ENV ONCEPROOF_RUNTIME=local ONCEPROOF_HOME=/var/cache/onceproof LANG=C.UTF-8

# For .devcontainer/devcontainer.json, which mounts the checkout; `make` installs the rest.
FROM base AS development
COPY --from=packages /mirrors /mirrors
RUN /mirrors/with-mirrors.sh apt-get update \
 && /mirrors/with-mirrors.sh apt-get install --yes --no-install-recommends git make \
 && rm -rf /var/lib/apt/lists/* \
 && install --directory --mode 777 /workspaces/onceproof/.venv
USER onceproof

FROM base AS environment
ENV PATH=/opt/onceproof/bin:$PATH VIRTUAL_ENV=/opt/onceproof UV_NO_CACHE=1 UV_COMPILE_BYTECODE=1
WORKDIR /source
COPY --from=packages /mirrors /mirrors
COPY requirements.lock ci/uv.lock ./
RUN python3 -m venv /opt/onceproof \
 && /mirrors/with-mirrors.sh pip install --quiet --no-cache-dir --disable-pip-version-check \
    --require-hashes --no-deps --requirement uv.lock \
 && /mirrors/with-mirrors.sh uv pip sync --quiet --require-hashes requirements.lock uv.lock
# A checkout on Windows may have text files in place of the links in onceproof/, and CRLF. So the links are not in the
# context (.dockerignore), the folders take their places, and the ends of lines are converted.
COPY . .
RUN mv applications ci compose faults harness scenarios verifiers workloads onceproof/ \
 && grep --recursive --files-with-matches --null -I --perl-regexp '\r$' . | xargs -0 -r sed --in-place 's/\r$//' \
 && chmod -R a+rX . \
 && uv pip install --quiet --no-build-isolation --no-deps .

FROM base AS installed
COPY --from=environment /opt/onceproof /opt/onceproof
RUN install --directory --mode 777 /work /work/runs
ENV PATH=/opt/onceproof/bin:$PATH
USER onceproof
WORKDIR /work

FROM installed AS cache
COPY --from=packages /mirrors /mirrors
# The cache also holds the state of clusters, so any `--user` must be able to write to it.
RUN /mirrors/with-mirrors.sh onceproof setup && find "$ONCEPROOF_HOME" -mindepth 1 ! -type l -exec chmod a+rwX {} +

FROM installed
COPY --from=cache --chown=onceproof /var/cache/onceproof /var/cache/onceproof
ENV HOME=/tmp
# Brokers and workers that are killed leave children, which tini reaps. It passes signals on to onceproof.
ENTRYPOINT ["tini", "--", "onceproof"]
CMD ["--help"]
