# MinIO and its client `mc`, from conda-forge, because MinIO publishes no images. It is for trials: this version gets no
# security fixes.
FROM docker.io/mambaorg/micromamba:2.8.1
RUN micromamba install --yes --name base --channel conda-forge \
    minio-server=2025.01.20.14.49.07 minio-client=2025.08.13.08.35.41 \
    && micromamba clean --all --yes
# The chart replaces the entrypoint that would set the path, and makes the home directory read-only.
ENV PATH=/opt/conda/bin:$PATH MC_CONFIG_DIR=/tmp/mc
