# The build context is the root of the repository, because Naru's library is not on PyPI.
FROM python:3.15-slim
WORKDIR /app
COPY examples/shop/api/requirements.txt ./
RUN pip install --no-cache-dir -r requirements.txt
COPY clients/python /naru
RUN pip install --no-cache-dir /naru
COPY examples/shop/api/main.py ./
USER 10001
CMD ["uvicorn", "main:app", "--host", "0.0.0.0"]
